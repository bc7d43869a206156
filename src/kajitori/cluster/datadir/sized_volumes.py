"""Recognizes the directory of a volume with an enforced size."""

import os
from pathlib import Path


def holds_image(directory: Path) -> bool:
    """Whether the directory is that of a volume with an enforced size."""
    from kajitori.api.objects.local_path import IMAGE_FILE, SIZE_FILE  # most commands need nothing of the API

    files = (directory / IMAGE_FILE, directory / SIZE_FILE)
    return os.access(directory, os.X_OK) and all(path.is_file() for path in files)
