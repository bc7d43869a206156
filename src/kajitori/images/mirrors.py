"""Finds the Debian mirrors of the host's apt configuration, so that images come from the same servers."""

import subprocess
from collections.abc import Iterable
from pathlib import Path

from kajitori.kit.distribution import KEYRING

_RELEASED = ("bullseye", "bookworm", "trixie", "oldstable", "stable")
"""The suites that have `-updates` and `-security`."""
_SUITES = (*_RELEASED, "forky", "testing", "sid", "unstable")
_MIRROR_LIST = "mirror+file:"
_TIMEOUT_S = 30


def keyring_options(suite: str) -> list[str]:
    """Makes mmdebstrap trust Debian's keys on hosts whose apt does not, such as Ubuntu."""
    return [f"--keyring={KEYRING}"] if suite in _SUITES and KEYRING.exists() else []


def host_sources(suite: str) -> list[str]:
    """Lines of sources.list for a suite; none if the host has no Debian mirror."""
    command = ("apt-get", "indextargets", "--no-release-info", "--format", "$(RELEASE) $(REPO_URI)")
    try:
        listed = subprocess.run(command, capture_output=True, text=True, check=True, timeout=_TIMEOUT_S).stdout
    except OSError, subprocess.SubprocessError:
        return []
    return sources_from(listed.splitlines(), suite)


def sources_from(targets: Iterable[str], suite: str) -> list[str]:
    """`targets` are lines `SUITE URI`. Debian's mirror is the one with the updates of a Debian release, which
    distinguishes it from the repositories of third parties."""
    mirrors: dict[str, str] = {}
    for name, _, uri in (line.partition(" ") for line in targets):
        release, _, pocket = name.partition("-")
        if release in _SUITES and (url := _url(uri)):
            mirrors.setdefault(pocket, url)
    if "updates" not in mirrors or suite not in _SUITES:
        return []
    lines = [f"deb {mirrors['updates']} {suite} main"]
    if suite not in _RELEASED:
        return lines
    # Without a mirror for security updates, the default servers are the better choice.
    pockets = [f"deb {mirrors[each]} {suite}-{each} main" for each in ("updates", "security") if each in mirrors]
    return [*lines, *pockets] if "security" in mirrors else []


def _url(uri: str) -> str:
    """Empty for a URI that mmdebstrap cannot use, and for one with a password, which would end up in the image."""
    if uri.startswith(_MIRROR_LIST):  # Debian's cloud images
        try:
            words = Path("/" + uri.removeprefix(_MIRROR_LIST).strip("/")).read_text().split()
        except OSError:
            return ""
        uri = next((word for word in words if word.startswith("http")), "")
    return uri if uri.startswith(("http://", "https://")) and "@" not in uri else ""
