"""The stream is plain gzip, whichever pieces are compressed."""

import gzip
import zlib
from random import Random

import pytest

from kajitori.kit.gzip_writer import GzipWriter


@pytest.mark.parametrize("seed", range(5))
def test_zlib_reads_the_pieces_as_one_stream(seed):
    random, output = Random(seed), []
    sizes = random.choices((0, 1, 512, 65_535, 65_536, 200_000), k=8)
    pieces = [random.randbytes(size) if random.random() < 0.5 else b"text " * size for size in sizes]
    stream = GzipWriter(output.append)
    for piece in pieces:
        stream.write(piece)
    with pytest.raises(EOFError):
        gzip.decompress(b"".join(output))
    stream.finish()
    assert zlib.decompress(b"".join(output), wbits=31) == b"".join(pieces)


@pytest.mark.parametrize(
    ("piece", "ratio_max"), [(Random(1).randbytes(1 << 20), 1.001), (b"text" * (1 << 18), 0.1)], ids=["packed", "text"]
)
def test_a_piece_shrinks_or_keeps_its_size(piece, ratio_max):
    output = []
    GzipWriter(output.append).write(piece)
    assert sum(map(len, output)) < ratio_max * len(piece)
