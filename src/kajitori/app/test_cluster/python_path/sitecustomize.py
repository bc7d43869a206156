"""Hides the service account of the pod that runs the tests from the Python programs that a test starts.

kopf and lightkube prefer a mounted token to KUBECONFIG, whatever the environment says. `environment.py` puts this
directory on PYTHONPATH when a token is mounted. Any Python may load this file, so it uses the standard library alone.
"""

import contextlib
import errno
import importlib
import os
import sys

_HIDDEN = os.environ.get("KAJITORI_HIDDEN_DIRECTORY", "")
_exists = os.path.exists


def _is_hidden(path: object) -> bool:
    return isinstance(path, (str, os.PathLike)) and str(path).startswith(_HIDDEN)


def _audit(event: str, arguments: tuple[object, ...]) -> None:
    if event == "open" and _is_hidden(arguments[0]):
        raise FileNotFoundError(errno.ENOENT, "hidden by Kajitori, so that tests use their own cluster", arguments[0])


def _load_the_next_one() -> None:
    """This file takes the place of the environment's own sitecustomize module."""
    own, here = sys.modules.pop(__name__), __file__.rpartition(os.sep)[0]
    sys.path[:] = [entry for entry in sys.path if entry != here]
    with contextlib.suppress(ImportError):
        importlib.import_module(__name__)
    sys.modules.setdefault(__name__, own)


if __name__ == "sitecustomize":
    if _HIDDEN:
        sys.addaudithook(_audit)
        os.path.exists = lambda path: not _is_hidden(path) and _exists(path)
    _load_the_next_one()
