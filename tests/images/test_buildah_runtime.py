"""The OCI runtime of a build's RUN steps."""

import pytest

from kajitori.images.buildah.program import runtime_options


@pytest.mark.parametrize(
    ("controllers", "chosen", "needs_runc"),
    [(None, "", False), ("\n", "", False), ("hugetlb\n", "", True), ("hugetlb\n", "runsc", False)],
)
def test_runc_replaces_the_default_on_hybrid_cgroups(tmp_path, monkeypatch, controllers, chosen, needs_runc):
    (runc := tmp_path / "runc").touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("BUILDAH_RUNTIME", chosen)
    if controllers is not None:
        (tmp_path / "unified").mkdir()
        (tmp_path / "unified" / "cgroup.controllers").write_text(controllers)
    assert runtime_options(tmp_path) == ([f"--runtime={runc}"] if needs_runc else [])
