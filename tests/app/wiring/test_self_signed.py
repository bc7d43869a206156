import importlib
import ssl
import subprocess
import sys

from kajitori.app.wiring.self_signed import certificate_with_key

LOADED = """
import sys, kajitori.app.components.controllers, kajitori.app.wiring.self_signed as own
sys.stdout.buffer.write(own.certificate_with_key())
assert "cryptography" not in sys.modules
"""


def test_the_controllers_get_a_usable_certificate_without_loading_cryptography(tmp_path) -> None:
    file = tmp_path / "pair.pem"
    file.write_bytes(subprocess.run([sys.executable, "-c", LOADED], capture_output=True, check=True).stdout)
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(file)
    assert file.read_bytes() != certificate_with_key()


def test_no_process_is_started_where_cryptography_is_loaded(tmp_path, monkeypatch) -> None:
    importlib.import_module("cryptography")
    monkeypatch.delattr(subprocess, "run")
    file = tmp_path / "pair.pem"
    file.write_bytes(certificate_with_key.__wrapped__())
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(file)
