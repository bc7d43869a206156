"""Static bearer tokens from a CSV file with the columns token, user, uid and, quoted, the groups."""

import hashlib
import io
import logging
from pathlib import Path

from kajitori.apiserver.requests.interfaces import User
from kajitori.configuration.section import BadConfiguration, read_text

log = logging.getLogger("kajitori.authn")

_FORM = 'write token,user,uid,"group1,group2"'


class StaticTokens:
    """Maps digests of tokens to users. So no token is kept in memory, and the timing of a lookup reveals nothing about
    one."""

    def __init__(self, users: dict[bytes, User]) -> None:
        self._users = users

    @staticmethod
    def read(path: Path) -> StaticTokens:
        """Reads the CSV file. Raises BadConfiguration."""
        text = read_text(path)
        users: dict[bytes, User] = {}
        import csv

        try:
            reader = csv.reader(io.StringIO(text, newline=""), strict=True)
            rows = [(reader.line_num, row) for row in reader]
        except csv.Error as error:
            raise BadConfiguration(f"{path}: not CSV ({error}): {_FORM}") from error
        for line, row in rows:
            if not row:
                continue
            if any(part[:1].isspace() and part.lstrip().startswith('"') for part in row):
                raise BadConfiguration(f"{path}: line {line}: unexpected quote after a space: {_FORM}")
            if len(row) < 3:
                raise BadConfiguration(f"{path}: line {line}: {len(row)} columns: {_FORM}")
            token, name, uid = (part.strip() for part in row[:3])
            if not token:
                log.warning("%s: line %d has no token and is ignored", path, line)
                continue
            if not name:
                raise BadConfiguration(f"{path}: line {line}: the user has no name: {_FORM}")
            digest = _digest(token)
            if digest in users:
                log.warning("%s: line %d has the same token as an earlier line and replaces it", path, line)
            groups = tuple(group.strip() for group in row[3].split(",")) if len(row) > 3 else ()
            users[digest] = User(name, groups, uid)
        return StaticTokens(users)

    def find(self, token: str) -> User | None:
        return self._users.get(_digest(token))


def _digest(token: str) -> bytes:
    return hashlib.sha256(token.encode("utf-8", "surrogateescape")).digest()
