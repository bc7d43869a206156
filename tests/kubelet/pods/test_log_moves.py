"""Logs of earlier versions move to /var/log without losing a line."""

import errno
from dataclasses import replace
from pathlib import Path

from kajitori.kubelet.pods.log_links import make_pod_logs, settle_logs
from tests.support.doubles import stub, write_files


async def test_logs_cross_file_systems_only_while_no_container_writes_them(node, tmp_path, monkeypatch):
    config = replace(node.config, system_logs=tmp_path)
    pod = {"metadata": {"name": "web", "namespace": "shop", "uid": "1"}}
    old = write_files(config.log_directory("shop", "web", "1"), {"c/0.log": "line"})
    stub(monkeypatch, Path, "rename", effect=OSError(errno.EXDEV, "another file system"))
    settle_logs(config, ["1"])
    make_pod_logs(config, pod)
    assert not old.is_symlink()
    make_pod_logs(config, pod, idle=True)
    assert (old.readlink(), (old / "c/0.log").read_text()) == (tmp_path / "pods/shop_web_1", "line")
