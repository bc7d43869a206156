"""`postgres`, with the variables and init scripts of the official image."""

import asyncio
import time
from contextlib import ExitStack
from dataclasses import replace

from kajitori.kit.translations import Message
from kajitori.learn.containers.engine_process import start_process
from kajitori.learn.containers.machine import machine_of, not_simulated
from kajitori.learn.containers.postgres.backend import MAJOR, Backend
from kajitori.learn.containers.postgres.sessions import ENTRYPOINT, Sessions
from kajitori.learn.containers.postgres.wire import Connection, SqlError, identifier, literal
from kajitori.learn.containers.programs.servers import parse_port
from kajitori.learn.shell.call import TERM, Call, Failure
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.processes import SIGNALS, execute
from kajitori.learn.shell.utilities import options
from kajitori.learn.traffic.responses import CONNECT, Fault, Request, Response, failed

CONNECTIONS_MAX = 100
IDLE_BYTES = 30 << 20
_SCRIPTS = "/docker-entrypoint-initdb.d"
_NO_PASSWORD = """Error: Database is uninitialized and superuser password is not specified.
       You must specify POSTGRES_PASSWORD to a non-empty value for the superuser."""
_APPLIED = ("timezone", "datestyle", "search_path", "work_mem")
"""Other settings are for processes, files or logs that PGlite does not have."""


class _Server:
    def __init__(self, call: Call, flags: Flags) -> None:
        self._call, self._machine = call, machine_of(call)
        self._directory = call.path(flags.text("D", call.env.get("PGDATA", "/var/lib/postgresql/data")))
        given = {name.lower(): text for name, _, text in (each.partition("=") for each in flags.every("c"))}
        self._port = parse_port(call, given.pop("port", flags.text("p", call.env.get("PGPORT", "5432"))))
        given.setdefault("timezone", call.env.get("TZ", "UTC"))
        self._settings = [f"{name}={text}" for name, text in given.items() if name in _APPLIED]
        for name in (
            *(given.keys() - _APPLIED),
            *(call.env.keys() & {"POSTGRES_INITDB_ARGS", "POSTGRES_INITDB_WALDIR"}),
        ):
            call.machine.report_gap(f"postgres: {name}")
        self._connections: dict[asyncio.Task[None], Connection] = {}
        self._has_ended = asyncio.Event()
        self._error: BaseException | None = None

    def _log(self, text: str) -> None:
        now = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(self._machine.clock.now()))
        self._call.err(f"{now} UTC [{self._call.pid}] {text}\n")

    def _variable(self, name: str, default: str = "") -> str:
        path = self._call.env.get(f"{name}_FILE")
        return (self._machine.files.read(path).rstrip("\n") if path else self._call.env.get(name)) or default

    async def run(self) -> None:
        files, directory = self._machine.files, self._directory
        files.make_directories(directory)
        is_new = not files.kind(f"{directory}/PG_VERSION")
        method = self._variable("POSTGRES_HOST_AUTH_METHOD", "scram-sha-256")
        if method not in ("trust", "password", "md5", "scram-sha-256"):
            raise not_simulated(self._call, f"POSTGRES_HOST_AUTH_METHOD={method}")
        if is_new:
            self._prepare_directory(method)
        rules = files.read(f"{directory}/pg_hba.conf")
        if rules.split()[:-1] != ["host", "all", "all", "all"]:
            self._machine.report_gap("postgres: pg_hba.conf")
        with ExitStack() as stack:
            stack.callback(has_started := self._machine.network.hold_connections())
            async with start_process(self._machine, "postgres", IDLE_BYTES) as engine:
                self._backend = Backend(engine, files, directory, self._settings)
                self._sessions = Sessions(self._backend, self._machine, self._log, trusts_all=rules == _rule("trust"))
                stack.callback(self._disconnect)
                stack.enter_context(self._machine.listening(self._port, self._accept))
                has_started()
                await self._serve(is_new=is_new)

    def _prepare_directory(self, method: str) -> None:
        if not self._variable("POSTGRES_PASSWORD") and method != "trust":
            raise Failure(_NO_PASSWORD)
        if set(self._machine.files.names(self._directory)) - {"postmaster.pid", "pg_hba.conf"}:
            # A saved playground may have such a volume, and must still start.
            self._log(f'WARNING:  directory "{self._directory}" is not empty, which the real initdb would reject')
        self._machine.files.write(f"{self._directory}/pg_hba.conf", _rule(method))

    async def _serve(self, *, is_new: bool) -> None:
        stops = (TERM, SIGNALS["INT"], SIGNALS["QUIT"])
        self._call.process.handlers |= dict.fromkeys(stops, self._has_ended.set)
        self._log(f"LOG:  starting PostgreSQL {MAJOR} (PGlite), which the playground runs for every tag")
        await self._backend.load(is_new=is_new)
        await self._backend.open("postgres")
        if is_new:
            await self._initialize()
        else:
            self._call.out("PostgreSQL Database directory appears to contain a database; Skipping initialization\n")
        self._log(f'LOG:  listening on IPv4 address "0.0.0.0", port {self._port}')
        self._log("LOG:  database system is ready to accept connections")
        self._sessions.is_ready.set()
        await self._has_ended.wait()
        if self._error:
            raise self._error
        for each in self._connections.values():
            each.send(SqlError("57P01", "terminating connection due to administrator command").message)
        self._log("LOG:  database system is shut down")

    async def _initialize(self) -> None:
        backend, user = self._backend, self._variable("POSTGRES_USER", "postgres")
        database, password = self._variable("POSTGRES_DB", user), self._variable("POSTGRES_PASSWORD")
        await backend.query(
            f"UPDATE pg_authid SET rolname = {literal(user)} WHERE rolname = session_user",
            f"ALTER ROLE {identifier(user)} PASSWORD {literal(password.partition(chr(10))[0])}",
        )
        backend.superuser = user
        if database != "postgres":
            await backend.query(f"CREATE DATABASE {identifier(database)} STRATEGY FILE_COPY")
            await backend.open(database)
        code = await self._run_scripts(user, database)
        if self._error:
            raise self._error
        async with self._sessions.using(None):
            await backend.save()
        if code:
            raise Failure("", code)
        self._call.out("PostgreSQL init process complete; ready for start up.\n")

    async def _run_scripts(self, user: str, database: str) -> int:
        own = {"POSTGRES_USER": user, "POSTGRES_DB": database, "PGAPPNAME": ENTRYPOINT, "PGHOST": ""}
        call = replace(self._call, env={**self._call.env, **own, "PGPORT": str(self._port)})
        runners = {"sh": ["bash", "-e"], "sql": ["psql", "-v", "ON_ERROR_STOP=1", "-U", user, "-d", database, "-f"]}
        names = self._machine.files.names(_SCRIPTS) if self._machine.files.kind(_SCRIPTS) else []
        for path in (f"{_SCRIPTS}/{name}" for name in names if name[0] != "."):
            if path.endswith((".sql.gz", ".sql.xz", ".sql.zst")):
                raise not_simulated(call, Message(t"the compressed script {path}"))
            runner = runners.get(path.rpartition(".")[2])
            call.out(f"/usr/local/bin/docker-entrypoint.sh: {'running' if runner else 'ignoring'} {path}\n")
            if runner and (code := await execute(call, [*runner, path])):
                return code
        return 0

    async def _accept(self, request: Request) -> Response:
        if request.method != CONNECT:
            return failed(Fault.EMPTY, Message(t"the server on this port does not speak {request.url.scheme}"))
        if request.socket:
            request.socket.is_accepted = True
            connection = Connection(request.socket)
            if len(self._connections) >= CONNECTIONS_MAX:
                connection.send(SqlError("53300", "sorry, too many clients already").message)
                request.socket.close()
            else:
                task = asyncio.create_task(self._sessions.serve(connection, is_local=request.client == "127.0.0.1"))
                self._connections[task] = connection
                task.add_done_callback(self._forget)
        return Response(200)

    def _forget(self, task: asyncio.Task[None]) -> None:
        self._connections.pop(task).socket.close()
        if not task.cancelled() and task.exception():
            self._error = task.exception()
            self._has_ended.set()
            self._disconnect()

    def _disconnect(self) -> None:
        for task in self._connections:
            task.cancel()


def _rule(method: str) -> str:
    return f"host all all all {method}\n"


async def run(call: Call) -> int:
    flags = options("postgres", "c= D= p= V,version", call.arguments, 0)
    if "version" in flags:
        call.out(f"postgres (PostgreSQL) {MAJOR} (PGlite)\n")
        return 0
    try:
        await _Server(call, flags).run()
    except SqlError as error:
        raise Failure(f"FATAL:  {error}") from None
    return 0
