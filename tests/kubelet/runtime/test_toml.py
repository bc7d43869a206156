"""The host's containerd settings survive their way into the node's file."""

import pytest
from cryptography.hazmat.primitives.asymmetric import ec

from kajitori.kubelet.runtime.ctr import major_version
from kajitori.kubelet.runtime.host_containerd import RUNC, read_host_containerd
from kajitori.kubelet.runtime.registries.host_settings import has_certificates
from tests.support.network.ingresses import key_pair


@pytest.mark.parametrize("systemd", [False, True])
def test_runc_gets_the_nodes_cgroup_driver_and_keeps_its_other_options(tmp_path, systemd):
    options = f"options = {{a = 1, SystemdCgroup = {str(not systemd).lower()}}}"
    (path := tmp_path / "config").write_text(f'[plugins.cri.containerd.runtimes.b]\nruntime_type = "{RUNC}"\n{options}')
    assert read_host_containerd(path, "own", systemd_cgroups=systemd).runtimes["b"]["options"] == {
        "a": 1,
        "SystemdCgroup": systemd,
    }


def test_a_key_is_no_certificate(tmp_path):
    for text, expected in zip(key_pair(ec.generate_private_key(ec.SECP256R1())), (True, False), strict=True):
        (tmp_path / "file").write_bytes(text)
        assert has_certificates(tmp_path / "file") == expected


def test_a_missing_program_has_no_version(tmp_path):
    assert major_version(str(tmp_path / "ctr")) == 0
