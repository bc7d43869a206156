"""Disk space that is set aside in pieces."""

from kajitori.kit.disk_reserve import PIECE_BYTES, DiskReserve


def test_it_is_filled_within_a_limit_and_released_in_whole_pieces(tmp_path):
    reserve = DiskReserve(tmp_path, 3)
    reserve.fill(-1)
    assert not reserve.held_bytes() and not reserve.release()
    reserve.fill(2.5 * PIECE_BYTES)
    assert reserve.held_bytes() == 2 * PIECE_BYTES
    reserve.fill()
    assert not reserve.release(0) and reserve.held_bytes() == 3 * PIECE_BYTES
    assert reserve.release(PIECE_BYTES + 1) and reserve.held_bytes() == PIECE_BYTES


def test_a_piece_that_a_full_disk_has_cut_short_is_completed(tmp_path):
    (tmp_path / "reserve-0").write_bytes(b"cut")
    DiskReserve(tmp_path, 1).fill()
    assert (tmp_path / "reserve-0").stat().st_size == PIECE_BYTES
