"""Images as tests need them: as an archive, or as the file of a layer."""

import tarfile
from pathlib import Path

from kajitori.images.archive_contents import ArchiveContents
from kajitori.images.build_command import build
from kajitori.images.image_files import TarFiles
from kajitori.images.options import DockerfileOptions


def build_archive(definition: Path, tags=()) -> Path:
    """The archive of an image.toml, in the cache."""
    return build(Path("/nonexistent"), definition, DockerfileOptions(tuple(tags)), None, load=False)


def extract_first_layer(archive: Path, layer: Path) -> Path:
    name = ArchiveContents(TarFiles(archive)).images()[0].variants[0].layers[0]
    with tarfile.open(archive) as files:
        layer.write_bytes(files.extractfile(name).read())
    return layer
