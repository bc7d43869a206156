"""An etcd that requires TLS and a client's certificate, and the errors without them."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from kajitori.app.commands.preflight import check_server_files
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError
from tests.support.cluster.etcd_cluster import EtcdCluster
from tests.support.cluster.store_load import ApiProcess
from tools.harness.cluster import LIMIT_S

pytestmark = [pytest.mark.slow, pytest.mark.needs("etcd")]

NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1")


def make_certificates(folder: Path) -> None:
    def openssl(*arguments: str) -> None:
        subprocess.run(["openssl", *arguments], cwd=folder, check=True, capture_output=True)

    for ca in ("ca", "other-ca"):
        openssl(
            *("req", "-x509", *NEW_KEY, "-nodes", "-days", "2", "-subj", f"/CN={ca}"),
            *("-keyout", f"{ca}.key", "-out", f"{ca}.pem"),
        )
    (folder / "names").write_text("subjectAltName=IP:127.0.0.1\n")
    for name in ("server", "client"):
        openssl(
            *("req", *NEW_KEY, "-nodes", "-subj", f"/CN={name}"),
            *("-keyout", f"{name}.key", "-out", f"{name}.csr"),
        )
        openssl(
            *("x509", "-req", "-in", f"{name}.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial"),
            *("-days", "2", "-extfile", "names", "-out", f"{name}.pem"),
        )


@pytest.fixture
def etcd(tmp_path: Path) -> Iterator[EtcdCluster]:
    make_certificates(tmp_path)
    server = (f"--cert-file={tmp_path}/server.pem", f"--key-file={tmp_path}/server.key")
    clients = ("--client-cert-auth", f"--trusted-ca-file={tmp_path}/ca.pem")
    etcd = EtcdCluster(tmp_path / "etcd", 1, secure=(*server, *clients))
    etcd.start()
    etcd.wait(f"?ca={tmp_path}/ca.pem&cert={tmp_path}/client.pem&key={tmp_path}/client.key")
    yield etcd
    etcd.kill()


async def test_server_with_a_valid_client_certificate_connects(etcd: EtcdCluster, tmp_path: Path):
    server = ApiProcess(tmp_path / "data", etcd.url)
    files = (f"--etcd-cafile={tmp_path}/ca.pem", f"--etcd-certfile={tmp_path}/client.pem")
    server.start(*files, f"--etcd-keyfile={tmp_path}/client.key")

    try:
        client = server.client()
        await server.ready(client)
        assert (await client.raw("GET", "/api/v1/namespaces/default"))[0] == 200
        await client.close()
    finally:
        server.kill()


@pytest.mark.parametrize(
    ("options", "reported"),
    [
        ((), "whether they require TLS (--etcd-cafile)"),
        (("--etcd-cafile=other-ca.pem",), "--etcd-cafile"),
        (("--etcd-cafile=ca.pem", "--etcd-certfile=client.pem"), "specify both, or neither"),
        (("--etcd-cafile=nowhere.pem",), "nowhere.pem: No such file or directory"),
    ],
)
def test_server_without_a_client_certificate_reports_what_it_needs(
    etcd: EtcdCluster, tmp_path: Path, options: tuple[str, ...], reported: str
):
    server = ApiProcess(tmp_path / "data", etcd.url)
    server.start(*(option.replace("=", f"={tmp_path}/") for option in options))
    assert server.process is not None
    assert server.process.wait(LIMIT_S) == 1
    line = server.errors.read_text().strip().splitlines()[-1]
    assert line.startswith("kajitori: ") and reported in line, line


def test_a_restart_first_tries_each_file_on_etcd(etcd: EtcdCluster, tmp_path: Path):
    layout = ApiProcess(tmp_path / "data", etcd.url).layout
    valid = {"cafile": "ca.pem", "certfile": "client.pem", "keyfile": "client.key"}

    def check(files):
        options = tuple(f"--etcd-{option}={tmp_path}/{name}" for option, name in files.items())
        check_server_files(layout, ClusterRecord(nodes=0, store=etcd.url, apiserver=options))

    check(valid)
    for option in valid:
        with pytest.raises(CommandError, match="etcd"):
            check(valid | {option: "other-ca.pem" if option == "cafile" else "names"})
