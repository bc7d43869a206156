"""CredentialProviderConfig: which program knows the credentials for which images (the API reference has its fields)."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from kajitori.configuration.section import Section

KIND, GROUP = "CredentialProviderConfig", "kubelet.config.k8s.io"
VERSIONS = ("v1", "v1beta1", "v1alpha1")
API_VERSIONS = tuple(f"credentialprovider.kubelet.k8s.io/{version}" for version in VERSIONS)
PER_TOKEN, PER_ACCOUNT = "Token", "ServiceAccount"


@dataclass(frozen=True, slots=True)
class AccountToken:
    """The settings of a provider that needs a token of the pod's service account, with some of the account's
    annotations."""

    audience: str
    required: bool
    """Whether pods without an account are skipped."""
    needed_annotations: tuple[str, ...]
    further_annotations: tuple[str, ...]
    cached_per: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Provider:
    name: str
    """The name of the provider, and of its program."""
    version: str
    """The API version of its requests and responses."""
    images: tuple[str, ...]
    cached_s: float
    arguments: tuple[str, ...] = ()
    variables: Mapping[str, str] = field(default_factory=dict)
    token: AccountToken | None = None


def read_providers(file: Path, programs: Path) -> tuple[Provider, ...]:
    """Returns no providers if the file does not exist. Raises BadConfiguration, also for a program missing in
    `programs`."""
    if not file.exists():
        return ()
    top = Section.load(file, KIND, GROUP, VERSIONS).only("apiVersion", "kind", "providers")
    found: dict[str, Provider] = {}
    for section in top.sections("providers"):
        provider = _provider(section)
        if provider.name in found:
            raise section.error("name", f"{provider.name!r}: duplicate provider name")
        if not (programs / provider.name).is_file():
            raise section.error("name", f"the binary {programs / provider.name} does not exist: install it there")
        found[provider.name] = provider
    if not found:
        raise top.error("providers", "required: specify at least one, or remove the file")
    return tuple(found.values())


def _provider(section: Section) -> Provider:
    section.only(
        "name", "matchImages", "defaultCacheDuration", "apiVersion", "args", "env", "tokenAttributes"
    )  # fmt: skip
    name = section.text("name", required=True)
    if "/" in name or " " in name or name in (".", ".."):
        raise section.error("name", f"{name!r}: must be the name of a program, without a slash or a space")
    images = section.texts("matchImages")
    if not images:
        raise section.error("matchImages", "required: specify a registry, such as *.registry.example")
    if not section.has("defaultCacheDuration"):
        raise section.error("defaultCacheDuration", "required: a duration like 12h, or 0s")
    version = section.text("apiVersion", required=True, one_of=API_VERSIONS)
    if section.has("tokenAttributes") and version != API_VERSIONS[0]:
        raise section.error("tokenAttributes", f"needs the apiVersion {API_VERSIONS[0]}")
    return Provider(
        name=name,
        version=version,
        images=images,
        cached_s=section.seconds("defaultCacheDuration", 0.0),
        arguments=section.texts("args"),
        variables=dict(_variables(section)),
        token=_token(section.section("tokenAttributes")) if section.has("tokenAttributes") else None,
    )


def _variables(section: Section) -> Iterator[tuple[str, str]]:
    for variable in section.sections("env"):
        variable.only("name", "value")
        yield variable.text("name", required=True), variable.text("value")


def _token(section: Section) -> AccountToken:
    needed, further = "requiredServiceAccountAnnotationKeys", "optionalServiceAccountAnnotationKeys"
    section.only("serviceAccountTokenAudience", "cacheType", "requireServiceAccount", needed, further)
    if not section.has("requireServiceAccount"):
        raise section.error("requireServiceAccount", "required: true or false")
    found = AccountToken(
        section.text("serviceAccountTokenAudience", required=True),
        section.flag("requireServiceAccount"),
        section.texts(needed),
        section.texts(further),
        section.text("cacheType", required=True, one_of=(PER_ACCOUNT, PER_TOKEN)),
    )
    if found.needed_annotations and not found.required:
        raise section.error(needed, "requires requireServiceAccount to be true")
    if both := set(found.needed_annotations) & set(found.further_annotations):
        raise section.error(further, f"{', '.join(sorted(both))}: cannot be both required and optional")
    return found
