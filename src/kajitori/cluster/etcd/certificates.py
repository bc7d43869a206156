"""Keys and certificates of the embedded etcd, in kubeadm's layout: a CA that signs for nothing else."""

import socket

from kajitori.apiserver.authn import pki, pki_files
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.member import LOOPBACK, member_address, member_name

CLIENT = "kube-apiserver-etcd-client"


def ensure_certificates(layout: Layout, record: ClusterRecord, now_s: float) -> None:
    """Create what is missing, and renew what expires or has other addresses. Raises PkiError."""
    folder = layout.pki / "etcd"
    folder.mkdir(mode=0o700, exist_ok=True)
    ca = pki_files.ensure_ca(folder, "ca", "etcd-ca", now_s)
    now_s = pki_files.credible(now_s, ca)
    name = member_name(record)
    names = tuple(dict.fromkeys(("localhost", LOOPBACK, "::1", member_address(record), name, socket.gethostname())))

    def vouched(pair: pki.Pair) -> pki.Pair:
        return pki_files.vouched(folder / "ca", pair, now_s)

    for purpose in ("server", "peer"):
        pki_files.ensure_pair(
            folder / purpose, ca, names, now_s, lambda: vouched(pki.issue_peer(ca, name, names, now_s))
        )
    pki_files.ensure_pair(
        layout.pki / "apiserver-etcd-client",
        ca,
        (),
        now_s,
        lambda: vouched(pki.issue_client(ca, CLIENT, (), now_s)),
        pki.subject_of(CLIENT, ()),
    )
