"""The options `--kubernetes-version` and `--feature-gates`, which several commands and the fixtures have."""

from collections.abc import Sequence

GATES, VERSION = "feature-gates", "kubernetes-version"
FEATURE_GATES_HELP = "Feature gates to turn on or off. Unsupported changes are rejected."


def feature_flags(version: str | None, gates: Sequence[str]) -> list[str]:
    """The options of a test cluster as flags of its API server."""
    return [*([] if version is None else [f"--{VERSION}={version}"]), *(f"--{GATES}={text}" for text in gates if text)]
