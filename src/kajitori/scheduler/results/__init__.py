"""The last stage: decision records, and the status and events of pods."""
