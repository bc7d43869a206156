"""A CA and the key of tokens are replaced, and nobody who trusts the old or the new one notices."""

import ssl
import time
from pathlib import Path

import pytest

from kajitori.apiserver.authn import pki, pki_files
from kajitori.apiserver.authn.rotation import Rotation, Step
from kajitori.apiserver.authn.token_keys import TOKEN_LIFE_S, TokenKeys

NOW_S = 1_800_000_000.0
SANS = ("api.test",)


def _bundle(folder: Path) -> bytes:
    return (folder / "ca.crt").read_bytes()


def _trusts(folder: Path, cas: bytes) -> bool:
    """Whether a client with these CAs accepts the API server's certificate."""
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(folder / "apiserver.crt", folder / "apiserver.key")
    client = ssl.create_default_context(cadata=cas.decode())
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    ours = client.wrap_bio(to_client, to_server, server_hostname=SANS[0])
    theirs = server.wrap_bio(to_server, to_client, server_side=True)
    for _ in range(4):
        for side in (ours, theirs):
            try:
                side.do_handshake()
            except ssl.SSLWantReadError:
                continue
            except ssl.SSLCertVerificationError:
                return False
    return ours.version() is not None


def test_clients_of_the_old_and_of_the_new_ca_trust_the_server_at_every_step(tmp_path: Path) -> None:
    now_s = float(int(time.time()))  # TLS compares certificates with the real time
    pki_files.ensure(tmp_path, SANS, now_s)
    rotation, old = Rotation(tmp_path, "ca"), _bundle(tmp_path)
    assert rotation.step() is Step.DONE
    rotation.begin(now_s)
    both = _bundle(tmp_path)
    assert rotation.step() is Step.TRUSTED
    assert pki_files.ensure(tmp_path, SANS, now_s).ca.key == (tmp_path / "ca.key").read_bytes()
    assert _trusts(tmp_path, old) and _trusts(tmp_path, both)
    rotation.switch(now_s)
    assert rotation.step() is Step.SIGNING
    pki_files.ensure(tmp_path, SANS, now_s)
    assert _trusts(tmp_path, old) and _trusts(tmp_path, both)
    rotation.finish()
    assert rotation.step() is Step.DONE
    pki_files.ensure(tmp_path, SANS, now_s)
    new = _bundle(tmp_path)
    assert both == old + new
    assert _trusts(tmp_path, old) and _trusts(tmp_path, new)
    assert not _trusts(tmp_path, pki.create_ca("kubernetes", now_s).certificate)


def test_every_step_is_idempotent(tmp_path: Path) -> None:
    pki_files.ensure(tmp_path, SANS, NOW_S)
    rotation = Rotation(tmp_path, "ca")

    def files() -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in tmp_path.iterdir()}

    for step in (lambda: rotation.begin(NOW_S), lambda: rotation.switch(NOW_S), rotation.finish):
        step()
        once = files()
        step()
        assert files() == once


def test_a_switch_that_was_interrupted_between_certificate_and_key_is_completed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pki_files.ensure(tmp_path, SANS, NOW_S)
    rotation = Rotation(tmp_path, "ca")
    rotation.begin(NOW_S)
    with monkeypatch.context() as broken:
        broken.setattr(Rotation, "complete", lambda self: None)
        rotation.switch(NOW_S)
    with pytest.raises(pki.PkiError, match="do not match"):
        pki_files.ensure(tmp_path, SANS, NOW_S)
    rotation.complete()
    pki_files.ensure(tmp_path, SANS, NOW_S)
    assert rotation.step() is Step.SIGNING


def test_server_without_the_new_key_does_not_mistake_the_old_ca_for_the_new(tmp_path: Path) -> None:
    """It followed the first step of another server, which is lost; the rotation before that one was its own."""
    pki_files.ensure(tmp_path, SANS, NOW_S)
    rotation = Rotation(tmp_path, "ca")
    rotation.begin(NOW_S)
    rotation.switch(NOW_S)
    rotation.finish()
    old = _bundle(tmp_path)
    rotation.begin(NOW_S + 60)
    for path in tmp_path.glob("ca-next.*"):
        path.unlink()
    assert rotation.step() is Step.DONE
    rotation.begin(NOW_S + 120)
    rotation.switch(NOW_S + 120)
    assert rotation.step() is Step.SIGNING
    rotation.finish()
    assert old not in _bundle(tmp_path)


def test_names_of_cas_do_not_grow(tmp_path: Path) -> None:
    pki_files.ensure(tmp_path, SANS, NOW_S)
    rotation = Rotation(tmp_path, "ca")
    for day in range(3):
        rotation.begin(NOW_S + day * 86400)
        rotation.switch(NOW_S + day * 86400)
        rotation.finish()
    found = pki.x509.load_pem_x509_certificate(_bundle(tmp_path))
    assert pki.common_name(found) == "kubernetes since 2027-01-17 08:00:00"


def test_replaced_key_verifies_tokens_until_the_last_expires(tmp_path: Path) -> None:
    pki_files.ensure(tmp_path, SANS, NOW_S)
    keys = TokenKeys(tmp_path)
    old = keys.signing().id

    def verifying() -> list[str]:
        return [key.id for key in keys.verifying()]

    assert verifying() == [old]
    keys.begin()
    keys.begin()
    assert keys.signing().id == old
    _, new = verifying()
    keys.switch(NOW_S)
    keys.switch(NOW_S + 5)
    assert keys.signing().id == new
    assert verifying() == [new, old]
    assert keys.replaced() == {old}
    keys.forget_ended(NOW_S + TOKEN_LIFE_S - 1)
    assert verifying() == [new, old]
    keys.forget_ended(NOW_S + TOKEN_LIFE_S)
    assert verifying() == [new]
