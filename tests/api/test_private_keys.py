"""Users' private keys are checked without a primality test, so a large one cannot block a component."""

import base64

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from kajitori.api.values.private_keys import public_key_of

KEY = rsa.generate_private_key(65537, 2048)
FIELDS = ("n", "e", "d", "p", "q", "dmp1", "dmq1", "iqmp")


def der(tag, content):
    return bytes((tag, 0x82)) + len(content).to_bytes(2) + content if len(content) > 255 else short_der(tag, content)


def short_der(tag, content):
    return bytes((tag, *((0x81,) if len(content) > 127 else ()), len(content))) + content


def pem(numbers):
    """The key in PKCS #1, whatever its numbers are."""
    integers = (der(2, number.to_bytes(number.bit_length() // 8 + 1)) for number in (0, *map(numbers.get, FIELDS)))
    body = base64.encodebytes(der(0x30, b"".join(integers)))
    return b"-----BEGIN RSA PRIVATE KEY-----\n" + body + b"-----END RSA PRIVATE KEY-----\n"


def numbers_of(key):
    own = key.private_numbers()
    return {name: getattr(own.public_numbers if name in ("n", "e") else own, name) for name in FIELDS}


def numbers_from(p, q, e=65537):
    d = pow(e, -1, (p - 1) * (q - 1))
    return dict(zip(FIELDS, (p * q, e, d, p, q, d % (p - 1), d % (q - 1), pow(q, -1, p)), strict=True))


@pytest.mark.parametrize("key", [KEY, ec.generate_private_key(ec.SECP256R1())], ids=["rsa", "ecdsa"])
def test_a_valid_key_gives_its_public_key(key) -> None:
    text = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    assert public_key_of(text) == key.public_key()


@pytest.mark.parametrize("field", FIELDS)
def test_an_rsa_key_with_one_wrong_number_is_rejected(field) -> None:
    numbers = numbers_of(KEY)
    assert public_key_of(pem(numbers)) == KEY.public_key()
    with pytest.raises(ValueError, match="inconsistent"):
        public_key_of(pem(numbers | {field: numbers[field] + 2}))


def test_the_factors_are_not_tested_for_primality() -> None:
    numbers = numbers_from(3**600, 5**400)
    assert public_key_of(pem(numbers)).public_numbers().n == numbers["n"]


def test_a_key_beyond_the_limit_is_rejected() -> None:
    with pytest.raises(ValueError, match="has 19630 bits, but at most 16384"):
        public_key_of(pem(numbers_from(2**9689 - 1, 2**9941 - 1)))
