"""Certificates that the cluster issues, and names read from certificates of others."""

from pathlib import Path

import pytest
from cryptography import x509

from kajitori.apiserver.authn import pki, pki_files

NOW_S = 1_800_000_000.0
DAY_S = 86_400.0


@pytest.mark.parametrize("names", [(), ("api.test",), ("api.test", "10.0.0.1")])
def test_a_certificate_carries_the_names_it_was_asked_for(names: tuple[str, ...]) -> None:
    ca = pki.create_ca("test", NOW_S)
    pair = pki.issue_serving(ca, "kube-apiserver", names, NOW_S)
    found = pki.names_of(x509.load_pem_x509_certificate(pair.certificate))
    assert [str(name.value) for name in found] == list(names)
    assert not pki.needs_reissue(pair.certificate, ca.certificate, names, NOW_S)
    assert pki.needs_reissue(pair.certificate, ca.certificate, (*names, "other.test"), NOW_S)


def test_foreign_certificate_with_an_empty_san_list_has_no_names() -> None:
    ca = pki.create_ca("test", NOW_S)
    pair = pki.issue_serving(ca, "a", ("a.test",), NOW_S)
    der = x509.load_pem_x509_certificate(pair.certificate).public_bytes(pki.serialization.Encoding.DER)
    # The extension's value is an OCTET STRING around SEQUENCE { [2] "a.test" }. This changes the kind of name to an
    # unknown one.
    broken = x509.load_der_x509_certificate(der.replace(b"\x82\x06a.test", b"\x9e\x06a.test"))
    assert pki.names_of(broken) == []


def test_certificates_that_are_not_yet_valid_are_reissued(tmp_path: Path) -> None:
    """The clock was a year ahead when the cluster was started, and has been corrected."""
    made = pki_files.ensure(tmp_path, ("api.test",), NOW_S)
    pki_files.ensure(tmp_path, ("api.test",), NOW_S + 366 * DAY_S)
    fixed = pki_files.ensure(tmp_path, ("api.test",), NOW_S + DAY_S)
    begins, ends = span(fixed.serving)
    assert begins <= NOW_S + DAY_S < ends
    assert fixed.ca == made.ca


def test_clock_reset_to_1970_does_not_shorten_certificates(tmp_path: Path) -> None:
    """A machine without a battery starts in 1970 and learns the time a little later."""
    pki_files.ensure(tmp_path, ("api.test",), NOW_S)
    pki_files.ensure(tmp_path, ("api.test",), 0.0)
    begins, ends = span(pki_files.ensure(tmp_path, ("api.test", "new.test"), 0.0).serving)
    assert begins <= NOW_S + 30 * DAY_S < ends


def test_certificates_tolerate_a_clock_set_to_local_time(tmp_path: Path) -> None:
    made = pki_files.ensure(tmp_path, ("api.test",), NOW_S)
    for pair in (made.ca, made.serving, made.kubelet_client, made.front_proxy_ca):
        assert span(pair)[0] <= NOW_S - 14 * 3600


def test_expired_ca_error_mentions_the_clock(tmp_path: Path) -> None:
    pki_files.ensure(tmp_path, ("api.test",), NOW_S)
    with pytest.raises(pki.PkiError, match="the current time is 2037-12-28: set the clock"):
        pki_files.ensure(tmp_path, ("api.test",), NOW_S + 4000 * DAY_S)


def test_keys_are_written_in_the_form_that_every_client_reads() -> None:
    """The fabric8 client for Java takes `PRIVATE KEY` for an RSA key."""
    ca = pki.create_ca("test", NOW_S)
    pair = pki.issue_client(ca, "admin", ("system:masters",), NOW_S)
    assert pair.key.startswith(b"-----BEGIN EC PRIVATE KEY-----\n")


def span(pair: pki.Pair) -> tuple[float, float]:
    found = x509.load_pem_x509_certificate(pair.certificate)
    return found.not_valid_before_utc.timestamp(), found.not_valid_after_utc.timestamp()
