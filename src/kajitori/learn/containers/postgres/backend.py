"""PGlite, and its data directory, which is packed into two files of the container."""

import secrets
from base64 import b64decode, b64encode

from kajitori.kit import translations
from kajitori.learn.containers.engine_process import EngineProcess
from kajitori.learn.containers.postgres.wire import Message, SqlError, identifier, join_texts, rows_of, split_messages
from kajitori.learn.containers.volumes import PACKED
from kajitori.learn.shell.call import Failure
from kajitori.learn.shell.filesystem import FileSystem

MAJOR = "19"
"""That of the locked PGlite. Another one cannot read the saved data."""
_PARTS = ("base", "changes")


class Backend:
    """Its methods raise Failure and OSError, after which the server must end."""

    def __init__(self, engine: EngineProcess, files: FileSystem, directory: str, settings: list[str]) -> None:
        self._engine, self._files, self._directory, self._settings = engine, files, directory, settings
        self._lock_text = secrets.token_hex(8) + "\n"
        self.database = self.superuser = self.version = ""
        self.is_changed = False

    async def load(self, *, is_new: bool) -> None:
        if not is_new and (found := self._read("PG_VERSION").strip()) != MAJOR:
            raise Failure(
                f"FATAL:  database files are incompatible with server: they are of version {found}, not {MAJOR}"
            )
        parts = {name: "" if is_new else self._read(f"pglite.{name}").removeprefix(PACKED) for name in _PARTS}
        if not (is_new or parts["base"]):
            raise Failure(f"FATAL:  {self._directory}/pglite.base is empty: delete the directory to start again")
        self._files.write(f"{self._directory}/postmaster.pid", self._lock_text)
        await self._engine.exchange({"op": "load", **parts})

    def _read(self, name: str) -> str:
        return self._files.read(f"{self._directory}/{name}")

    async def open(self, database: str) -> None:
        await self._engine.exchange({"op": "open", "database": database, "settings": self._settings})
        self.database = database
        [[self.superuser, self.version]] = await self.query("SELECT session_user, current_setting('server_version')")

    async def execute(self, *messages: Message) -> list[Message]:
        """Also raises SqlError."""
        data = b64encode(b"".join(map(bytes, messages))).decode()
        reply = await self._engine.exchange({"op": "execute", "data": data})
        self.is_changed = reply["isChanged"]
        if reply["pieces"] is None:
            limit = translations.Message("the playground returns at most 8 MiB for a query: add a LIMIT")
            raise SqlError("54000", translations.translate(limit, self._engine.language))
        return split_messages(b"".join(map(b64decode, reply["pieces"])))[0]

    async def query(self, *statements: str) -> list[list[str]]:
        """Also raises SqlError."""
        return rows_of(await self.execute(*(Message(b"Q", join_texts(each)) for each in statements)))

    async def save(self) -> None:
        """Only between transactions. Both files change in one turn, so the browser saves both or neither."""
        await self.query(f"SET LOCAL SESSION AUTHORIZATION {identifier(self.superuser)}; CHECKPOINT")
        parts = await self._engine.exchange({"op": "save"})
        if self._read("postmaster.pid") != self._lock_text:
            reason = "performing immediate shutdown because data directory lock file is invalid"
            raise Failure(f"LOG:  {reason}\nHINT:  Another server has started on the same volume.")
        self._files.write(f"{self._directory}/PG_VERSION", f"{MAJOR}\n")
        for name in _PARTS:
            if name in parts:
                self._files.write(f"{self._directory}/pglite.{name}", PACKED + parts[name])
        self.is_changed = False
