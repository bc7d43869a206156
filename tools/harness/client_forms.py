"""Forms of a client's certificate, each with upstream's verdict, which `./run compare clients` checks."""

import itertools
from dataclasses import dataclass
from functools import cache
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519
from cryptography.x509.oid import ExtendedKeyUsageOID as Usage

from tools.harness import certificate_forms as forms
from tools.harness.certificate_forms import Issued, Setup, key_usage, name_constraints, only_for, rsa_key

_UID = "1.3.6.1.4.1.57683.2"
_numbers = itertools.count()


@dataclass(frozen=True)
class ClientForm:
    setup: Setup
    is_trusted: bool = True
    """Whether the chain is valid for a client. That is all that a front proxy needs."""
    user: str = "ann"
    """The user of a trusted certificate; empty if it has none."""
    groups: tuple[str, ...] = ("system:authenticated",)


def _ca(*extensions: x509.ExtensionType, **more: Any) -> Issued:
    """A CA with a name that no other has, because a server trusts those of all forms at once."""
    return forms.ca(*extensions, name=f"ca-{next(_numbers)}", **more)


def _user(by: Issued | None, *extensions: x509.ExtensionType, subject: str = "CN=ann", **more: Any) -> Issued:
    return forms.issue(x509.Name.from_rfc4514_string(subject), by, *extensions, **more)


def _signed(root: Issued, *extensions: x509.ExtensionType, **more: Any) -> Setup:
    return Setup(root.pem, [_user(root, *extensions, **more)])


def _through(root: Issued, *extensions: x509.ExtensionType, sends: bool = True, **more: Any) -> Setup:
    middle = _ca(*extensions, by=root, **more)
    return Setup(root.pem, [_user(middle), *([middle] if sends else [])])


def _named(host: str) -> x509.SubjectAlternativeName:
    return x509.SubjectAlternativeName([x509.DNSName(host)])


def _trusted_forms() -> dict[str, Setup]:
    root = _ca(key=rsa_key())
    old_root = forms.issue("old", None, key=rsa_key())
    namesake = forms.ca(name="twin")
    upper = _ca(by=root)
    lower = _ca(by=upper)
    expired = forms.ca(name="renewed", days=(-9, -1))
    renewed = forms.ca(name="renewed", key=expired.key)
    return {
        "no extensions": _signed(root),
        "version 1": Setup(root.pem, [forms.as_version(1, _user(root, key=rsa_key(number=1)), root)]),
        "a CA of version 1": Setup(forms.as_version(1, old_root, old_root).pem, [_user(old_root)]),
        "for clients": _signed(root, only_for(Usage.CLIENT_AUTH)),
        "for clients and servers": _signed(root, only_for(Usage.SERVER_AUTH, Usage.CLIENT_AUTH)),
        "for any usage": _signed(root, only_for(Usage.ANY_EXTENDED_KEY_USAGE)),
        "a key only for encipherment": _signed(root, x509.KeyUsage(False, False, True, *[False] * 6)),
        "a CA itself": _signed(root, x509.BasicConstraints(True, None)),
        "an unknown extension": _signed(root, forms.UNKNOWN_EXTENSION),
        "a CA for clients": _signed(_ca(only_for(Usage.CLIENT_AUTH))),
        "a CA for any usage": _signed(_ca(only_for(Usage.ANY_EXTENDED_KEY_USAGE))),
        "the subject of its CA": _signed(forms.ca(name="ann")),
        "two CAs of one name": Setup(forms.ca(name="twin").pem + namesake.pem, [_user(namesake)]),
        "an expired CA beside its renewal": Setup(expired.pem + renewed.pem, [_user(renewed)]),
        "self-signed, in the bundle": forms.pinned(_user(None)),
        "in the bundle, without its CA": forms.pinned(_user(_ca())),
        "an intermediate": _through(root),
        "only the intermediate is trusted": _signed(_ca(by=_ca())),
        "a chain out of order": Setup(root.pem, [_user(lower), root, _ca(), upper, lower]),
        "path length 1, one intermediate": _through(_ca(depth=1), depth=0),
        "a permitted name": _signed(_ca(name_constraints(only="example")), _named("a.example")),
        "a constrained CA, and no name": _signed(_ca(name_constraints(only="example"))),
        "a constraint on subjects": _signed(_ca(forms.SUBJECT_CONSTRAINT)),
        "RSA 2048": _signed(root, key=rsa_key(number=1)),
        "RSA 1024": _signed(_ca(key=rsa_key(1024)), key=rsa_key(1024, 1)),
        "RSA-PSS": _signed(root, rsa_padding=forms.PSS),
        "P-384": _signed(root, key=ec.generate_private_key(ec.SECP384R1())),
        "P-521": _signed(root, key=ec.generate_private_key(ec.SECP521R1())),
        "Ed25519": _signed(_ca(key=ed25519.Ed25519PrivateKey.generate()), key=ed25519.Ed25519PrivateKey.generate()),
        "two Common Names": _signed(root, subject="CN=ann,CN=first"),
        "a uid": _signed(root, subject=f"CN=ann,{_UID}=7"),
    }


def _untrusted_forms() -> dict[str, Setup]:
    root = _ca(key=rsa_key())
    other = _ca()
    plain = _user(root, subject="CN=bob", key=rsa_key(number=1))
    other_usages = ("SERVER_AUTH", "CODE_SIGNING", "EMAIL_PROTECTION", "TIME_STAMPING", "OCSP_SIGNING")
    return {
        **{f"only for {usage}": _signed(root, only_for(getattr(Usage, usage))) for usage in other_usages},
        "a CA only for servers": _signed(_ca(only_for(Usage.SERVER_AUTH)), only_for(Usage.CLIENT_AUTH)),
        "an intermediate only for servers": _through(root, only_for(Usage.SERVER_AUTH)),
        "another CA": Setup(root.pem, [_user(other)]),
        "another CA, which the client sends": Setup(root.pem, [_user(other), other]),
        "another CA of the same name": Setup(forms.ca(name="same").pem, [_user(forms.ca(name="same"))]),
        "self-signed": Setup(root.pem, [_user(None)]),
        "self-signed, followed by a valid one": Setup(root.pem, [_user(None), plain, root]),
        "in the bundle, only for servers": forms.pinned(_user(None, only_for(Usage.SERVER_AUTH))),
        "in the bundle, expired": forms.pinned(_user(None, days=(-9, -1))),
        "signed by a user in the bundle": _signed(_user(None, subject="CN=pinned")),
        "signed by a user": Setup(root.pem, [_user(plain), plain]),
        "signed by a user of version 1": Setup(root.pem, [_user(plain), forms.as_version(1, plain, root)]),
        "a missing intermediate": _through(root, sends=False),
        "a CA that may not sign": _signed(_ca(key_usage(signs_certificates=False))),
        "path length 0, one intermediate": _through(_ca(depth=0)),
        "a name that is not permitted": _signed(_ca(name_constraints(only="example")), _named("a.test")),
        "an excluded name": _signed(_ca(name_constraints(never="example")), _named("a.example")),
        "a critical constraint on subjects": _signed(_ca(critical=[forms.SUBJECT_CONSTRAINT])),
        "an unknown critical extension": _signed(root, critical=[forms.UNKNOWN_EXTENSION]),
        "expired": _signed(root, days=(-9, -1)),
        "not yet valid": _signed(root, days=(1, 9)),
        "an expired CA": _signed(_ca(days=(-9, -1))),
        "an expired intermediate": _through(root, days=(-9, -1)),
        "SHA-1": Setup(root.pem, [forms.with_sha1(plain, root)]),
        "SHA-224": _signed(root, digest=hashes.SHA224()),
        "Ed448": _signed(root, key=ed448.Ed448PrivateKey.generate()),
        "secp256k1": _signed(root, key=ec.generate_private_key(ec.SECP256K1())),
    }


def _subject_forms() -> dict[str, ClientForm]:
    root = _ca()

    def form(subject: str, **identity: Any) -> ClientForm:
        """`subject` is in the notation of RFC 4514, which begins with the last attribute."""
        return ClientForm(_signed(root, subject=subject), **identity)

    return {
        "several groups": form("CN=ann,O=a,OU=unit,O=b", groups=("b", "a", "system:authenticated")),
        "several groups in one set": form("CN=ann,O=a+O=b", groups=("a", "b", "system:authenticated")),
        "a group twice": form("CN=ann,O=a,O=a", groups=("a", "a", "system:authenticated")),
        "the group of all users": form("CN=ann,O=system:authenticated"),
        "Japanese": form("CN=学生,O=教室", user="学生", groups=("教室", "system:authenticated")),
        "no Common Name": form("O=system:masters", user=""),
        "two uids": form(f"CN=ann,{_UID}=1,{_UID}=2", user=""),
        "an empty uid": form(f"CN=ann,{_UID}=", user=""),
    }


@cache
def client_forms() -> dict[str, ClientForm]:
    trusted = {name: ClientForm(setup) for name, setup in _trusted_forms().items()}
    untrusted = {name: ClientForm(setup, is_trusted=False, user="") for name, setup in _untrusted_forms().items()}
    return trusted | untrusted | _subject_forms()


def bundle_of_all() -> bytes:
    return b"".join(dict.fromkeys(form.setup.bundle for form in client_forms().values()))
