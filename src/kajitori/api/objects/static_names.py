"""The names that are reserved for admission objects from files."""

from kajitori.api.field_errors import FieldError, invalid
from kajitori.upstream.features import enabled

GATE = "ManifestBasedAdmissionControlConfig"
SUFFIX = ".static.k8s.io"
RESERVED = (
    f'names ending with "{SUFFIX}" are reserved for static manifest-based configurations and cannot be managed via '
    "the API"
)


def static_name_errors(name: str) -> list[FieldError]:
    return [invalid("metadata.name", name, RESERVED)] if name.endswith(SUFFIX) and enabled(GATE) else []
