"""The estimate of the time that an experiment still needs."""

from types import SimpleNamespace

from kajitori.lab import progress


def test_quick_runs_at_the_start_do_not_shorten_the_estimate_for_slow_ones(monkeypatch, capsys):
    now_s = 0
    monkeypatch.setattr(progress, "time", SimpleNamespace(monotonic=lambda: now_s))
    shown = progress.Progress(2, enabled=True)
    for now_s in range(20, 320, 20):
        shown.advanced(0.5 + now_s / 1800)
    assert capsys.readouterr().err.splitlines()[-1] == "67% done, about 10 min left"
    for now_s in range(320, 420, 20):  # noqa: B007
        shown.advanced(0.7)
    assert capsys.readouterr().err.splitlines()[-1] == "70% done"
