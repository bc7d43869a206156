"""A server's keys reach another machine, which issues certificates that the first one accepts."""

from dataclasses import replace
from pathlib import Path

import pytest
from cryptography import x509

from kajitori.apiserver.authn.rotation import STORE_CA, Rotation
from kajitori.app.commands.joining.keys_transfer import collect, install, seal, unseal
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError

RECORD = ClusterRecord(nodes=0, port=7443, store="etcd", apiserver=("--audit-log-path=",), disable=("dns",))
NOW_S = 1_800_000_000.0


@pytest.fixture
def layout(tmp_path: Path) -> Layout:
    found = Layout(tmp_path / "first")
    found.settings.mkdir(parents=True)
    (found.settings / "encryption.yaml").write_text("secret: yes")
    prepare(found, RECORD, NOW_S)
    return found


def test_another_machine_gets_keys_and_settings(layout: Layout, tmp_path: Path) -> None:
    sealed = seal(collect(layout, RECORD))
    assert b"yes" not in sealed.content
    other = Layout(tmp_path / "second")
    record = install(other, ClusterRecord(joined_as="second", control_plane=False), unseal(sealed.key, sealed.content))
    assert (record.port, record.apiserver, record.disable, record.store) == (7443, RECORD.apiserver, ("dns",), "etcd")
    assert (record.control_plane, record.joined_as) == (True, "second")
    prepare(other, record, NOW_S)
    for name in ("ca.key", "sa.key", "etcd/ca.key", "front-proxy-ca.crt"):
        assert (other.pki / name).read_bytes() == (layout.pki / name).read_bytes()
    assert (other.pki / "etcd" / "peer.key").read_bytes() != (layout.pki / "etcd" / "peer.key").read_bytes()
    assert (other.settings / "encryption.yaml").read_text() == "secret: yes"
    assert not [path for path in other.root.rglob("*.key") if path.stat().st_mode & 0o077]


def test_servers_share_only_options_that_the_previous_release_knows(layout: Layout) -> None:
    released = "port node_network disable tls_san scheduler_config apiserver controllers proxy store administrators"
    assert set(collect(layout, RECORD).settings) == {*released.split(), "kubernetes_version", "virtual_ip"}


@pytest.mark.parametrize("accepts", [True, False])
def test_a_joining_server_judges_common_names_as_its_cluster_does(layout, tmp_path, accepts):
    sealed = seal(collect(layout, replace(RECORD, accept_common_name=accepts)))
    keys, second = unseal(sealed.key, sealed.content), Layout(tmp_path / "second")
    assert install(second, ClusterRecord(joined_as="second"), keys).accept_common_name == accepts
    of_earlier_release = replace(keys, ignorable={})
    assert install(second, ClusterRecord(joined_as="second"), of_earlier_release).accept_common_name


@pytest.mark.parametrize("version", ["1.34", "1.36", "1.37"])
def test_a_joining_server_gets_the_kubernetes_version(layout: Layout, tmp_path: Path, version: str) -> None:
    keys = collect(layout, replace(RECORD, kubernetes_version=version))
    assert install(Layout(tmp_path / "second"), ClusterRecord(joined_as="second"), keys).kubernetes_version == version


def test_joining_server_is_trusted_by_members_with_the_previous_ca(layout: Layout, tmp_path: Path) -> None:
    """A change of the CAs may be under way, or have been interrupted."""
    earlier = (layout.pki / f"{STORE_CA}.crt").read_bytes()
    rotation = Rotation(layout.pki, STORE_CA)
    rotation.begin(NOW_S)
    rotation.switch(NOW_S)
    other = Layout(tmp_path / "second")
    prepare(other, install(other, ClusterRecord(joined_as="second"), collect(layout, RECORD)), NOW_S)
    served, vouching = x509.load_pem_x509_certificates((other.pki / "etcd" / "peer.crt").read_bytes())
    served.verify_directly_issued_by(vouching)
    vouching.verify_directly_issued_by(x509.load_pem_x509_certificate(earlier))


def test_wrong_key_cannot_decrypt_the_transfer(layout: Layout) -> None:
    sealed = seal(collect(layout, RECORD))
    for key in ("00" * 32, "no key", ""):
        with pytest.raises(CommandError, match="whole join command"):
            unseal(key, sealed.content)


def test_single_server_datastore_is_rejected_with_the_fix(layout: Layout) -> None:
    with pytest.raises(CommandError, match="up --store etcd"):
        collect(layout, ClusterRecord())
