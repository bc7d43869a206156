"""The format of a line in the log."""

import logging

from kajitori.kit import log


def test_a_record_is_one_line_with_time_level_and_part(capsys):
    root = logging.getLogger()
    before = root.handlers[:], root.level
    try:
        log.configure(logging.INFO)
        logging.getLogger("kajitori.storage.sqlite").warning("%d pages", 3)
        logging.getLogger("kajitori.storage.sqlite").debug("not shown")
    finally:
        root.handlers[:], root.level = before
    line = capsys.readouterr().err
    assert line.endswith("Z W storage.sqlite: 3 pages\n")
    assert line.count("\n") == 1


def test_the_debug_level_applies_to_kajitori_but_not_to_libraries():
    root, own = logging.getLogger(), logging.getLogger("kajitori")
    before = root.level, own.level
    try:
        log.set_level("debug")
        levels = [logging.getLogger(name).getEffectiveLevel() for name in ("kajitori.storage", "grpc")]
    finally:
        root.setLevel(before[0])
        own.setLevel(before[1])
    assert levels == [logging.DEBUG, logging.INFO]
