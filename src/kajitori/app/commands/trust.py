"""`kajitori certificates trust` adds the local CA to trust stores, with mkcert and NSS's certutil."""

import os
import shutil
import subprocess
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from kajitori.cluster.datadir.local_ca_files import TRUST_MARK, local_ca_dir
from kajitori.cluster.host.user import invoking_user
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.system.users import User, acting_as, effective_ids
from kajitori.kit.waiting import waiting_for
from kajitori.network.envoy.control.local_ca import CERTIFICATE_FILE, open_local_ca

_LIMIT_S = 300.0
"""mkcert may ask for a password."""
_NSS_DATABASE = Path(".pki/nssdb")
_NEWER_NSS_DATABASE = Path(".local/share/pki/nssdb")
"""Recent versions of Chromium use it unless the other one exists. mkcert does not know it."""


def change_trust(*, is_trusted: bool, with_system: bool) -> Path:
    """Add the CA to the trust stores, or remove it. Returns the file of its certificate. Raises CommandError."""
    if missing := [program for program in ("mkcert", "certutil") if not shutil.which(program)]:
        raise CommandError(f"{' and '.join(missing)} not found: run `sudo apt install mkcert libnss3-tools`")
    directory = local_ca_dir()
    if not is_trusted and not directory.exists():
        raise CommandError(f"there is no local CA in {directory}: use sudo if you trusted it with sudo")
    ca, user = open_local_ca(directory, time.time()), invoking_user()
    if is_trusted:
        (directory / TRUST_MARK).touch()
    mkcert = ("mkcert", "-install" if is_trusted else "-uninstall")
    # The programs get a copy without the key. Under sudo, the user who owns the browsers must be able to read it.
    with TemporaryDirectory(prefix="kajitori-") as folder:
        copy = Path(folder, "rootCA.pem")
        replace_file(copy, ca.pem)
        copy.chmod(0o644)
        copy.parent.chmod(0o755)
        _change_chromium(user, copy, ca.certificate.subject.rfc4514_string(), is_trusted=is_trusted)
        _run(mkcert, user, CAROOT=folder, TRUST_STORES="nss")
        if with_system:
            try:
                _run(mkcert, User(*effective_ids(), Path.home()), CAROOT=folder, TRUST_STORES="system")
            except CommandError as error:
                raise CommandError(f"{error}; to leave out the system's trust store, add --browsers-only") from error
    if with_system and not is_trusted:
        (directory / TRUST_MARK).unlink(missing_ok=True)
    return directory / CERTIFICATE_FILE


def _change_chromium(user: User, certificate: Path, nickname: str, *, is_trusted: bool) -> None:
    """Do what mkcert leaves undone: for a Chromium that has never run, and for one with the newer database."""
    usual, newer = user.home / _NSS_DATABASE, user.home / _NEWER_NSS_DATABASE
    if usual.exists():
        return
    if newer.exists():
        certutil = ("certutil", "-d", f"sql:{newer}", "-n", nickname)
        # Deleting fails for a certificate that is not there, so it is added in both cases.
        _run((*certutil, "-A", "-t", "C,," if is_trusted else ",,", "-i", str(certificate)), user)
        if not is_trusted:
            _run((*certutil, "-D"), user)
    elif is_trusted:
        try:
            with acting_as(user.uid, user.gid):
                usual.mkdir(mode=0o700, parents=True)
        except OSError as error:
            raise CommandError(f"{usual} cannot be created: {error.strerror}") from error
        _run(("certutil", "-d", f"sql:{usual}", "-N", "--empty-password"), user)


def _run(command: tuple[str, ...], user: User, **variables: str) -> None:
    """Run a program as this user. Raises CommandError with its output."""
    is_other = user.uid != effective_ids()[0]
    with waiting_for(f"`{command[0]}`"):
        done = subprocess.run(
            command,
            env=os.environ | variables | {"HOME": str(user.home)},
            user=user.uid if is_other else None,
            group=user.gid if is_other else None,
            extra_groups=() if is_other else None,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=_LIMIT_S,
        )
    if done.returncode:
        raise CommandError(f"`{' '.join(command)}` failed: {' '.join(done.stdout.split())}")
