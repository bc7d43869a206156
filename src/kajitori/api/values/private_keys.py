"""Reads private keys that users supply. It imports cryptography, so import it only when needed."""

from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes
from cryptography.hazmat.primitives.serialization import load_pem_private_key

RSA_BITS_MAX = 16_384
"""The limit of OpenSSL and BoringSSL."""


def public_key_of(private_pem: bytes) -> PublicKeyTypes:
    """The public part of a private key. Raises the exceptions of `load_pem_private_key`.

    An RSA key is checked as Go and BoringSSL check it: its numbers must fit together. OpenSSL would also test both
    factors for primality, which blocks the process for 25 ms with 2048 bits, and for many seconds with a large key.
    """
    key = load_pem_private_key(private_pem, None, unsafe_skip_rsa_key_validation=True)
    if isinstance(key, rsa.RSAPrivateKey):
        _check(key.private_numbers())
    return key.public_key()


def _check(key: rsa.RSAPrivateNumbers) -> None:
    n, e, p, q = key.public_numbers.n, key.public_numbers.e, key.p, key.q
    if n.bit_length() > RSA_BITS_MAX:
        raise ValueError(f"the RSA key has {n.bit_length()} bits, but at most {RSA_BITS_MAX} are supported")
    if not (
        all(1 < number < n for number in (e, p, q, key.d))
        and p * q == n
        and (key.dmp1, key.dmq1) == (key.d % (p - 1), key.d % (q - 1))
        and e * key.dmp1 % (p - 1) == e * key.dmq1 % (q - 1) == 1
        and key.iqmp < p
        and key.iqmp * q % p == 1
    ):
        raise ValueError("the numbers of the RSA key are inconsistent")
