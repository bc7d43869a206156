"""The nodes and pods as plugins see them: parsed once, and stored in arrays."""
