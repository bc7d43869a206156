"""Files that processes write directly stay bounded."""

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.supervisor.log_rotation import rotate_outputs
from kajitori.kit import log


def test_open_files_are_rotated_and_keep_their_last_lines(tmp_path, monkeypatch):
    monkeypatch.setattr(log, "FILE_BYTES_MAX", 12)
    layout = Layout(tmp_path)
    node = layout.node("node-2")
    for file in (node.containerd_log, node.envoy_log, layout.errors("etcd"), layout.sandbox.log):
        file.parent.mkdir(parents=True, exist_ok=True)
        with log.open_output(file) as output:
            for text in (b"one\ntwo\nthree\nfour\n", b"five\n"):
                output.write(text)
                output.flush()
                rotate_outputs(layout)
        assert file.read_bytes() == b"five\n"
        assert file.with_name(f"{file.name}.1").read_bytes() == b"three\nfour\n"
