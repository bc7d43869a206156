"""Lets many connections share the one backend, a transaction at a time, as a connection pooler does.

Each keeps its role, settings and prepared statements. One that has state which cannot be put aside ends with an error
when another one needs the backend.
"""

import asyncio
import hashlib
import hmac
import re
from base64 import b64decode
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import lru_cache

from kajitori.kit import translations
from kajitori.learn.containers.postgres import wire
from kajitori.learn.containers.postgres.backend import Backend
from kajitori.learn.containers.postgres.statements import reads_input, split_statements
from kajitori.learn.containers.postgres.wire import Connection, Message, SqlError, identifier, literal
from kajitori.learn.shell.call import Machine
from kajitori.learn.shell.filesystem import encode

ENTRYPOINT = "docker-entrypoint"
"""The application name of the init scripts, which connect before anyone else."""
_IDLE = Message(b"Z", b"I")
_BLOCKED_S = 5
_REMEMBERED_MAX = 1000
_CUSTOM_SETTING = re.compile(rb"(?i)\bset(?:\s+session)?(?:\s+|_config\s*\(\s*')(\w+\.\w+)")
_TIMEOUT = re.compile(rb"\b(statement|transaction|session)_timeout\W+(?i:to\W+)?[1-9]")
_HANGS = re.compile(r"(?i)\b(to|from)\s+program\s*e?'")
_LOST = (
    translations.Message("a temporary table"),
    translations.Message("an advisory lock"),
    translations.Message("a cursor WITH HOLD"),
)
"""What `_STATE` names in words."""
_STATE = """
SELECT 'setting', name, setting FROM pg_catalog.pg_settings WHERE source = 'session' AND name !~ '^transaction_'
UNION ALL SELECT 'setting', name, current_setting(name, true) FROM unnest(ARRAY[{names}]) name
UNION ALL SELECT CASE WHEN from_sql THEN 'lost' ELSE 'prepared' END, name, 'PREPARE' FROM pg_prepared_statements
UNION ALL SELECT 'lost', '', 'a temporary table' FROM pg_class WHERE relnamespace = pg_my_temp_schema()
UNION ALL SELECT 'lost', '', 'LISTEN' FROM pg_listening_channels()
UNION ALL SELECT 'lost', '', 'an advisory lock' FROM pg_locks WHERE locktype = 'advisory'
UNION ALL SELECT 'lost', '', 'a cursor WITH HOLD' FROM pg_cursors WHERE is_holdable
"""
_LOGIN = """
SELECT r.oid, r.rolcanlogin, CASE WHEN r.rolvaliduntil < now() THEN '' ELSE r.rolpassword END,
  d.datallowconn AND has_database_privilege(r.oid, d.oid, 'CONNECT'), s.setting
FROM (SELECT) one LEFT JOIN pg_authid r ON r.rolname = {user} LEFT JOIN pg_database d ON d.datname = {database}
LEFT JOIN (SELECT *, unnest(setconfig) setting FROM pg_db_role_setting) s
  ON s.setrole IN (0, r.oid) AND s.setdatabase IN (0, d.oid) ORDER BY s.setrole, s.setdatabase
"""


@dataclass(slots=True)
class _Session:
    connection: Connection
    user: str
    database: str
    settings: dict[str, str]
    custom_names: set[str] = field(default_factory=set)
    """Settings that `pg_settings` does not list."""
    prepared: dict[str, Message] = field(default_factory=dict)
    """The last Parse message for each name."""
    parked: list[Message] = field(default_factory=list)
    """Those whose statements existed when the session was put aside."""
    has_ended: bool = False


class Sessions:
    """`trusts_all` skips passwords, as is always done for local clients."""

    def __init__(self, backend: Backend, machine: Machine, log: Callable[[str], None], *, trusts_all: bool) -> None:
        self._backend, self._machine, self._log, self._trusts_all = backend, machine, log, trusts_all
        self.is_ready = asyncio.Event()
        self._lock = asyncio.Lock()
        self._owner: _Session | None = None
        self._waits_for_client = False

    async def serve(self, connection: Connection, *, is_local: bool) -> None:
        """Raises like the backend."""
        session = None
        try:
            session = await self._log_in(connection, is_local=is_local)
            while True:
                await self._run_transaction(session, await self._receive(session))
        except SqlError as error:
            self._reject(connection, error)
        except EOFError:
            connection.socket.close()
        if session:
            session.has_ended = True

    def _reject(self, connection: Connection, error: SqlError) -> None:
        self._log(f"FATAL:  {error}")
        connection.send(error.message)
        connection.socket.close()

    def _not_simulated(self, what: str) -> SqlError:
        self._machine.report_gap("postgres: " + what)
        return SqlError("0A000", f"not simulated in the playground: {what}")

    def _report_timeouts(self, message: Message) -> None:
        if found := _TIMEOUT.search(message.body):
            self._machine.report_gap(f"postgres: {found[1].decode()}_timeout")

    async def _log_in(self, connection: Connection, *, is_local: bool) -> _Session:
        while (first := (await connection.receive(b""))[0]).body == wire.SSL_REQUEST:
            await self.is_ready.wait()
            connection.socket.write(b"N")
        words = Message(b"", first.body[4:]).texts
        given = {name: text for name, text in zip(words[::2], words[1::2], strict=False) if name}
        if first.body[:4] != wire.VERSION or given.keys() & {"options", "replication"}:
            raise self._not_simulated(translations.Message("cancel requests, replication and connection options"))
        self._report_timeouts(first)
        if not (is_local and given.get("application_name") == ENTRYPOINT and self._backend.database):
            await self.is_ready.wait()
        user, password = given.pop("user", ""), None
        database = given.pop("database", user)
        if not (is_local or self._trusts_all):
            connection.send(Message(b"R", wire.SEND_PASSWORD))
            password = (await connection.receive(b"pX"))[0].texts[0]
        settings = await self._authenticate(user, database, password) | given
        version = Message(b"S", wire.join_texts("server_version", self._backend.version))
        connection.send(Message(b"R", wire.AUTHENTICATED), version, _IDLE)
        return _Session(connection, user, database, settings, {name for name in settings if "." in name})

    async def _authenticate(self, user: str, database: str, password: str | None) -> dict[str, str]:
        """Returns the settings of the role and the database."""
        async with self.using(None):
            rows = await self._backend.query(_LOGIN.format(user=literal(user), database=literal(database)))
        role, can_log_in, stored, can_connect, _ = rows[0]
        if password is not None and not _is_correct_password(password, user, stored):
            raise SqlError("28P01", f'password authentication failed for user "{user}"')
        if can_log_in != "t":
            raise SqlError("28000", f'role "{user}" {"is not permitted to log in" if role else "does not exist"}')
        if not can_connect:
            raise SqlError("3D000", f'database "{database}" does not exist')
        if can_connect != "t":
            raise SqlError("42501", f'permission denied for database "{database}"')
        return dict(row[-1].partition("=")[::2] for row in rows if row[-1])

    async def _receive(self, session: _Session) -> list[Message]:
        messages = await session.connection.receive(b"QSHXc")
        if messages[-1].kind == b"X":
            session.connection.socket.peer.end()
            messages.pop()
        if not messages or any(each.kind not in b"QPBDECSHdc" for each in messages):
            raise EOFError
        for each in (each for each in messages if each.kind in b"QP"):
            name, sql, *_ = (*[""] * (each.kind == b"Q"), *each.texts, "")
            if messages[-1].kind != b"c" and "stdin" in sql.lower() and any(map(reads_input, split_statements(sql))):
                raise self._not_simulated(translations.Message("COPY FROM STDIN, except from psql"))
            if _HANGS.search(sql):
                raise self._not_simulated(translations.Message("COPY with PROGRAM"))
            self._report_timeouts(each)
            session.custom_names.update(found.decode() for found in _CUSTOM_SETTING.findall(each.body))
            session.prepared[name] = each
        if len(session.prepared) + len(session.custom_names) > _REMEMBERED_MAX:
            raise self._not_simulated(
                translations.Message(t"more than {_REMEMBERED_MAX} prepared statements and settings")
            )
        return messages

    async def _run_transaction(self, session: _Session, messages: list[Message]) -> None:
        """A commit is saved before the client hears of it."""
        async with self.using(session):
            try:
                while (replies := await self._execute(messages))[-1:] != [_IDLE]:
                    session.connection.send(*replies)
                    self._waits_for_client = True
                    messages = await self._receive(session)
                    self._waits_for_client = False
            except EOFError, SqlError:
                self._waits_for_client = False
                await self._backend.execute(Message(b"Q", b"ROLLBACK\0"), Message(b"S"), Message(b"Q", b"ROLLBACK\0"))
                await self._save()
                raise
            await self._save()
            session.connection.send(*replies)

    async def _save(self) -> None:
        if self._backend.is_changed and self.is_ready.is_set():
            await self._backend.save()

    async def _execute(self, messages: list[Message]) -> list[Message]:
        replies = await self._backend.execute(*messages)
        for error in (each.fields for each in replies if each.kind == b"E"):
            self._log(f"{error['S']}:  {error['M']}")
        return replies

    @asynccontextmanager
    async def using(self, session: _Session | None) -> AsyncIterator[None]:
        """Waits for the backend. Without a session, it is that of the superuser."""

        def report_wait() -> None:
            if self._waits_for_client:
                self._machine.report_gap(
                    translations.Message("postgres: concurrent transactions (all wait for the open one)")
                )

        timer = self._machine.clock.call_later(_BLOCKED_S, report_wait)
        async with self._lock:
            timer.cancel()
            if session and session.has_ended:
                raise EOFError
            if session is not self._owner:
                await self._switch_to(session)
            yield

    async def _switch_to(self, session: _Session | None) -> None:
        backend = self._backend
        if self._owner and not self._owner.has_ended:
            try:
                await self._put_aside(self._owner)
            except SqlError as error:
                self._owner.has_ended = True
                self._reject(self._owner.connection, error)
        await backend.query("DISCARD ALL", f"SET SESSION AUTHORIZATION {identifier(backend.superuser)}")
        self._owner = session
        if session is None:
            return
        if session.database != backend.database:
            if not await backend.query(f"SELECT 1 FROM pg_database WHERE datname = {literal(session.database)}"):
                raise SqlError("3D000", f'database "{session.database}" does not exist')
            await backend.open(session.database)
        settings = (f"set_config({literal(name)}, {literal(text)}, false)" for name, text in session.settings.items())
        await backend.query(f"SET SESSION AUTHORIZATION {identifier(session.user)}; SELECT {', '.join(settings)}")
        if restored := session.parked:
            await backend.execute(*(message for each in restored for message in (each, Message(b"S"))))

    async def _put_aside(self, session: _Session) -> None:
        rows = await self._backend.query(_STATE.format(names=", ".join(map(literal, (*session.custom_names, "role")))))
        if lost := next((what for kind, _, what in rows if kind == "lost"), ""):
            what = next((each for each in _LOST if each == lost), lost)
            raise self._not_simulated(translations.Message(t"{what} while another connection is used"))
        session.settings = {name: text for kind, name, text in rows if kind == "setting"}
        session.parked = [session.prepared[name] for kind, name, _ in rows if kind == "prepared"]


@lru_cache(64)
def _is_correct_password(password: str, user: str, stored: str) -> bool:
    """`stored` is from `pg_authid.rolpassword`. A browser's hashlib has no PBKDF2."""
    if not (
        scram := re.match(r"SCRAM-SHA-256\$([0-9]{1,4}):([a-z0-9+/]{22}==)\$([a-z0-9+/]{43}=):", stored, re.A | re.I)
    ):
        return stored == "md5" + hashlib.md5(encode(password + user), usedforsecurity=False).hexdigest()
    block, salted = b64decode(scram[2]) + (1).to_bytes(4), 0
    for _ in range(int(scram[1])):  # RFC 5802
        block = hmac.digest(encode(password), block, hashlib.sha256)
        salted ^= int.from_bytes(block)
    client_key = hmac.digest(salted.to_bytes(32), b"Client Key", hashlib.sha256)
    return hashlib.sha256(client_key).digest() == b64decode(scram[3])
