"""The estimate of the time that an experiment still needs."""

import threading

import tqdm.std

from kajitori.lab import progress


def test_quick_runs_at_the_start_do_not_shorten_the_estimate_for_slow_ones(monkeypatch, capsys):
    now_s, threads = 0, threading.active_count()
    monkeypatch.setattr(tqdm.std, "time", lambda: now_s)
    shown = progress.Progress(2, enabled=True)
    for now_s in range(10, 310, 10):
        shown.advanced(0.5 + now_s / 1800)
    shown.notes(["a note"])
    shown.close()
    log = capsys.readouterr().err
    assert log.splitlines()[-2:] == ["67% done, 09:59 left", "note: a note"]
    assert "\r" not in log and threading.active_count() == threads


def test_a_short_experiment_logs_no_progress(monkeypatch, capsys):
    monkeypatch.setattr(tqdm.std, "time", lambda: 0)
    shown = progress.Progress(2, enabled=True)
    shown.advanced(0.5)
    shown.close()
    assert capsys.readouterr().err == ""
