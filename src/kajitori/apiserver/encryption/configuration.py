"""EncryptionConfiguration (apiserver.config.k8s.io/v1): which resources are encrypted, and by which providers."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from kajitori.apiserver.encryption.providers import KEYED, EncryptionUnavailable, Identity, Provider, WrongKey
from kajitori.apiserver.store.documents import SEALED
from kajitori.configuration.section import BadConfiguration, Section
from kajitori.kit.installation import extra_command

_CORE = "core"
_KMS = SEALED + b"kms:v2:"
_STORED_ELSEWHERE = {
    "events.k8s.io": "events are stored in the core group: use events",
    "extensions": "this group is no longer stored: use the current group of its resources",
}


class Unreadable(Exception):
    """None of the configured keys decrypts a stored value; the message names the record, the key and the remedy."""


@dataclass(frozen=True, slots=True)
class KmsSettings:
    """The settings of a KMS plugin; `address` is in gRPC's notation."""

    name: str
    address: str
    timeout_s: float

    @property
    def prefix(self) -> bytes:
        return _KMS + f"{self.name}:".encode()


class PlaceholderProvider:
    """Takes the place of a KMS plugin while a file is only checked."""

    def __init__(self, settings: KmsSettings) -> None:
        self.prefix = settings.prefix

    def seal(self, value: bytes, place: bytes) -> bytes:
        raise EncryptionUnavailable("not connected")

    def open(self, sealed: bytes, place: bytes) -> bytes:
        raise WrongKey("not connected")

    def is_current(self, sealed: bytes) -> bool:
        return True


@dataclass(frozen=True, slots=True)
class Transformer:
    """The providers for some resources: the first encrypts, all of them decrypt."""

    file: Path
    providers: tuple[Provider, ...]

    def seal(self, value: bytes, place: str) -> bytes:
        first = self.providers[0]
        return first.prefix + first.seal(value, place.encode())

    def open(self, stored: bytes, place: str) -> bytes:
        """Raises Unreadable, Locked."""
        failure = ""
        for provider in self.providers:
            if not stored.startswith(provider.prefix) or (not provider.prefix and is_sealed(stored)):
                continue
            try:
                return provider.open(stored[len(provider.prefix) :], place.encode())
            except WrongKey as error:
                failure = str(error)
        raise self.unreadable(stored, place, failure)

    def unreadable(self, stored: bytes, place: str, reason: str) -> Unreadable:
        kept = any(provider.prefix and stored.startswith(provider.prefix) for provider in self.providers)
        remedy = "add that key to the file again (as a second key, if it is retired)"
        if kept and stored.startswith(_KMS):
            remedy = "check that the plugin is running and still has the key"
        return Unreadable(
            f"{place} was encrypted with {sealed_with(stored)} and {self.file} cannot decrypt it"
            f"{f' ({reason})' if reason else ''}: {remedy}"
        )

    @property
    def writes_with(self) -> str:
        """The prefix of written values, as upstream's metrics label them."""
        return sealed_prefix(self.providers[0].prefix) if self.providers[0].prefix else ""

    def is_stale(self, stored: bytes) -> bool:
        """Whether a write of the same value would store it differently: with another provider or another key."""
        first = self.providers[0]
        if not first.prefix:
            return is_sealed(stored)
        return not stored.startswith(first.prefix) or not first.is_current(stored[len(first.prefix) :])


def is_sealed(stored: bytes) -> bool:
    return stored.startswith(SEALED)


def sealed_prefix(stored: bytes) -> str:
    """The provider's label in upstream's metrics, such as `k8s:enc:aescbc:v1:`. For a plugin it includes the name."""
    if not is_sealed(stored):
        return "identity"
    parts = stored[:300].split(b":", 5)
    named = parts[: 5 if parts[2:3] == [b"kms"] else 4]
    return b":".join((*named, b"")).decode(errors="replace")


def sealed_with(stored: bytes) -> str:
    """The provider and key for messages, such as `aescbc, key "key1"` or `kms, plugin "vault"`."""
    parts = stored[:300].split(b":", 5)
    if not is_sealed(stored) or len(parts) < 5:
        return "no encryption (plain text, which the identity provider reads)"
    kind = parts[2].decode(errors="replace")
    return f'{kind}, {"plugin" if kind == "kms" else "key"} "{parts[4].decode(errors="replace")}",'


@dataclass(frozen=True, slots=True)
class Encryption:
    """Resource patterns and their transformers, in the order of the file: the first that fits a resource decides."""

    entries: tuple[tuple[tuple[str, ...], Transformer], ...]

    def transformer_of(self, group: str, plural: str) -> Transformer | None:
        """`group` is "core" for the core group. None if the resource is stored unencrypted."""
        group = "" if group == _CORE else group
        named = f"{plural}.{group}" if group else plural
        for patterns, transformer in self.entries:
            if named in patterns or f"*.{group}" in patterns or "*.*" in patterns:
                return transformer
        return None


def read_encryption(path: Path, kms: Callable[[KmsSettings], Provider] = PlaceholderProvider) -> Encryption:
    """`kms` makes a provider from the settings of a plugin. Raises BadConfiguration."""
    top = Section.load(path, "EncryptionConfiguration", "apiserver.config.k8s.io", ("v1",))
    top.only("apiVersion", "kind", "resources")
    entries = []
    for section in top.sections("resources"):
        patterns = section.only("resources", "providers").texts("resources")
        if not patterns:
            raise section.error("resources", "required: at least one resource, like secrets")
        for pattern in patterns:
            _check_pattern(section, pattern)
        _check_overlap(section, patterns)
        providers = tuple(found for entry in section.sections("providers") for found in _providers(entry, kms))
        if not providers:
            raise section.error("providers", "required: at least one")
        entries.append((patterns, Transformer(path, providers)))
    if not entries:
        raise top.error("resources", "required: at least one entry")
    _each_plugin_once(top, entries)
    return Encryption(tuple(entries))


def _each_plugin_once(top: Section, entries: Sequence[tuple[Sequence[str], Transformer]]) -> None:
    """Checks that no two plugins have the same name: their values would have the same prefix, and each would try to
    read the other's."""
    prefixes = [p.prefix for _, transformer in entries for p in transformer.providers if p.prefix.startswith(_KMS)]
    for prefix in prefixes:
        if prefixes.count(prefix) > 1:
            name = prefix[len(_KMS) : -1].decode()
            raise top.error(
                "resources", f"the kms plugin {name!r} is listed twice: use a separate plugin for each entry"
            )


def _check_pattern(section: Section, pattern: str) -> None:
    if pattern == "*":
        raise section.error("resources", "'*': use '*.*' for all resources, or '*.' for the core group")
    if pattern != pattern.lower():
        raise section.error("resources", f"{pattern!r}: must be in lower case, like secrets or deployments.apps")
    _, _, group = pattern.partition(".")
    if ("*" in pattern and not pattern.startswith("*.")) or (group == "*" and pattern != "*.*"):
        raise section.error("resources", f"{pattern!r}: a wildcard must be the whole resource name, like *.apps")
    if group in _STORED_ELSEWHERE:
        raise section.error("resources", f"{pattern!r}: {_STORED_ELSEWHERE[group]}")


def _check_overlap(section: Section, patterns: Sequence[str]) -> None:
    """Rejects an entry that names a resource twice, by itself or by its group: that is probably a mistake."""
    for pattern in patterns:
        if patterns.count(pattern) > 1:
            raise section.error("resources", f"{pattern!r} is listed twice: remove one entry")
        whole = "*.*" if "*.*" in patterns else f"*.{pattern.partition('.')[2]}"
        if whole in patterns and pattern != whole:
            raise section.error("resources", f"{pattern!r} is already covered by {whole!r}: remove one entry")


def _providers(section: Section, kms: Callable[[KmsSettings], Provider]) -> Sequence[Provider]:
    section.only("identity", "kms", *KEYED)
    kinds = [kind for kind in section.fields if section.has(kind)]
    if len(kinds) != 1:
        raise section.error("", f"must have exactly one of {', '.join(('identity: {}', 'kms', *KEYED))}")
    (kind,) = kinds
    if kind == "identity":
        return [Identity()]
    if kind == "kms":
        return [kms(_plugin(section.section("kms")))]
    keys = list(section.section(kind).only("keys").sections("keys"))
    if not keys:
        raise section.error(kind, "requires at least one key")
    return [_keyed(kind, key) for key in keys]


def _plugin(section: Section) -> KmsSettings:
    section.only("apiVersion", "name", "endpoint", "timeout", "cachesize")
    version = section.text("apiVersion", "v1")
    if version != "v2":
        raise section.error("apiVersion", f"{version!r}: must be v2 (v1 is also disabled in upstream)")
    if section.has("cachesize"):
        raise section.error("cachesize", "cannot be used with apiVersion v2: remove it")
    name = section.text("name", required=True)
    if ":" in name:
        raise section.error("name", f"{name!r}: must not contain a colon")
    endpoint = section.text("endpoint", required=True)
    scheme, _, path = endpoint.partition("://")
    if scheme != "unix" or not path.lstrip("/"):
        raise section.error("endpoint", f"{endpoint!r}: must name a unix socket, like unix:///run/kms.sock")
    name_only = path.lstrip("/")  # @name is a socket without a file
    address = f"unix-abstract:{name_only[1:]}" if name_only.startswith("@") else f"unix:{path}"
    timeout_s = section.seconds("timeout", 3.0)
    if timeout_s <= 0:
        raise section.error("timeout", "must be more than 0, like 3s")
    return KmsSettings(name, address, timeout_s)


def _keyed(kind: str, section: Section) -> Provider:
    name = section.only("name", "secret").text("name", required=True)
    if ":" in name:
        raise section.error("name", f"{name!r}: must not contain a colon")
    provider = KEYED[kind]
    section.text("secret", required=True)
    key = section.binary("secret", "generate one with `head -c 32 /dev/urandom | base64`")
    if len(key) not in provider.KEY_BYTES:
        sizes = " or ".join(map(str, provider.KEY_BYTES))
        raise section.error("secret", f"has {len(key)} bytes, {kind} needs {sizes}: `head -c 32 /dev/urandom | base64`")
    try:
        return provider(name, key)
    except ImportError as error:
        raise BadConfiguration(
            f"{section.file}: {section.place}: {kind} needs a package: {extra_command('secretbox')}"
        ) from error
