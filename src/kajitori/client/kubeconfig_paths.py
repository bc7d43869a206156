"""Where kubectl looks for its configuration. Standard library only."""

import os
from collections.abc import Mapping
from pathlib import Path


def listed_kubeconfigs(environment: Mapping[str, str] = os.environ) -> list[Path]:
    """Return the files that $KUBECONFIG lists, whether they exist or not."""
    return [Path(each) for each in environment.get("KUBECONFIG", "").split(os.pathsep) if each]


def home_kubeconfig(home: Path) -> Path:
    return home / ".kube" / "config"


def kubectl_kubeconfigs() -> list[Path]:
    """Return the files that a plain kubectl would read, whether they exist or not."""
    try:
        return listed_kubeconfigs() or [home_kubeconfig(Path.home())]
    except RuntimeError:  # the user has no home directory
        return []
