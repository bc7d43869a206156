"""Request and response types, and the shared helpers for user, target, content type and errors."""
