"""Every command reads tar archives within the same bounds."""

import gzip
import hashlib
import io
import json
import re
import tarfile
import tracemalloc
from contextlib import ExitStack
from pathlib import Path

import pytest

import kajitori
from kajitori.kit import archives
from kajitori.kit.archives import TooLarge, open_tar, scan_tar
from kajitori.kit.errors import CommandError


def header(size, kind=tarfile.REGTYPE, name="file"):
    entry = tarfile.TarInfo(name)
    entry.size, entry.type = size, kind
    return entry.tobuf(tarfile.GNU_FORMAT)


def packed(files, **options):
    with tarfile.open(fileobj=(buffer := io.BytesIO()), mode="w", **options) as archive:
        for name, content in files.items():
            (entry := tarfile.TarInfo(name)).size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


class Pipe(io.BytesIO):
    def seekable(self):
        return False


@pytest.fixture(params=["open", "file", "pipe", "compressed"])
def read(request, tmp_path):
    def read(data):
        if request.param == "open":
            (tmp_path / "a.tar").write_bytes(data)
            opening = open_tar(tmp_path / "a.tar")
        elif request.param == "compressed":
            opening = scan_tar(Pipe(gzip.compress(data, 1)), may_be_compressed=True)
        else:
            opening = scan_tar(Pipe(data) if request.param == "pipe" else io.BytesIO(data))
        with opening as archive:
            return {entry.name: archive.extractfile(entry).read() for entry in archive}

    return read


@pytest.mark.parametrize("form", [tarfile.GNU_FORMAT, tarfile.PAX_FORMAT])
def test_long_names_are_read(read, form):
    files = {"a": b"1", "b" * 4000: b"2" * 1000, "c": b""}
    assert read(packed(files, format=form)) == files


@pytest.mark.parametrize("kind", [tarfile.GNUTYPE_LONGNAME, tarfile.GNUTYPE_LONGLINK, tarfile.XHDTYPE, tarfile.XGLTYPE])
@pytest.mark.parametrize("before", [b"", header(0)], ids=["first", "second"])
def test_a_huge_header_is_rejected_before_it_takes_memory(read, kind, before):
    tracemalloc.start()
    try:
        with pytest.raises(TooLarge, match="a header is longer than 1 MiB"):
            read(before + header(1 << 30, kind) + bytes(10240))
        assert tracemalloc.get_traced_memory()[1] < 4 << 20
    finally:
        tracemalloc.stop()


def test_a_chain_of_headers_is_rejected(read):
    with pytest.raises(TooLarge, match="too many headers"):
        read(header(0, tarfile.GNUTYPE_LONGNAME) * 5000 + header(0))


def test_an_entry_cannot_lead_back_to_its_own_header(read):
    with pytest.raises(tarfile.ReadError):
        read(header(0) + header(-512) + bytes(10240))


@pytest.mark.parametrize("damaged", [b"x" + header(0)[1:] + bytes(10240), header(0)[:300]], ids=["checksum", "cut"])
def test_a_damaged_header_is_not_the_end_of_the_archive(read, damaged):
    with pytest.raises(tarfile.ReadError):
        read(header(0) + damaged)


@pytest.mark.parametrize("end", [b"", b"\n", bytes(300)])
def test_an_archive_may_lack_its_end_blocks(read, end):
    assert read(header(0) + end) == read(header(0) + bytes(1024))


@pytest.mark.parametrize(("limit", "value"), [("ENTRIES_MAX", 9), ("KEPT_HEADER_BYTES_MAX", 20_000)])
def test_only_the_entries_that_are_kept_count(tmp_path, monkeypatch, limit, value):
    monkeypatch.setattr(archives, limit, value)
    (path := tmp_path / "a.tar").write_bytes(packed({str(number) * 4000: b"" for number in range(10)}))
    with pytest.raises(TooLarge), open_tar(path) as archive:
        archive.getmembers()
    with path.open("rb") as file, scan_tar(file) as archive:
        assert sum(1 for _ in archive) == 10


def test_no_other_module_opens_an_archive_for_reading():
    package = Path(kajitori.__file__).parent
    reading = re.compile(r'tarfile\.(is_tarfile|(open|TarFile)\((?!.*"[wa][":|]))')
    readers = [path.relative_to(package) for path in package.rglob("*.py") if reading.search(path.read_text("utf-8"))]
    assert readers == [Path("app/playground/contents.py")]  # it checks the digest of each package first


def nested_indexes(levels, width):
    files, index = {}, {"manifests": []}
    for _ in range(levels):
        content = json.dumps(index).encode()
        digest = hashlib.sha256(content).hexdigest()
        files[f"blobs/sha256/{digest}"] = content
        index = {"manifests": [{"digest": f"sha256:{digest}"}] * width}
    return packed(files | {"index.json": json.dumps(index).encode()})


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (header(1 << 30, tarfile.XHDTYPE) + bytes(10240), "a header is longer than 1 MiB"),
        (nested_indexes(4, 30), "more than 10,000 manifests"),
        (nested_indexes(20, 2), "nested more than 4 levels"),
    ],
    ids=["header", "wide", "deep"],
)
def test_image_load_does_not_pass_such_an_archive_to_containerd(tmp_path, data, reason):
    from kajitori.images.load import _read_images

    (path := tmp_path / "image.tar").write_bytes(data)
    with pytest.raises(CommandError, match=f"image.tar cannot be loaded, because .*{reason}"), ExitStack() as stack:
        _read_images(path, tmp_path, stack)
