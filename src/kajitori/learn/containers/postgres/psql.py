"""`psql`. SQL goes to the server as it is written."""

from kajitori.kit import translations
from kajitori.learn.containers.machine import not_simulated
from kajitori.learn.containers.postgres import catalog
from kajitori.learn.containers.postgres.backend import MAJOR
from kajitori.learn.containers.postgres.client import OPTIONS, Client, ask_password, target_of
from kajitori.learn.containers.postgres.statements import find_end, reads_input, strip_leading
from kajitori.learn.containers.postgres.tables import Style, Table, format_error, format_table
from kajitori.learn.containers.postgres.wire import Message, SqlError, rows_of
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import decode, encode
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.streams import Input, Keyboard
from kajitori.learn.shell.utilities import options

_OPTIONS = (
    f"{OPTIONS} c,command= f,file= l,list t,tuples-only A,no-align x,expanded q,quiet F,field-separator= v,set= "
    "X,no-psqlrc V,version"
)
_HELP = "This psql takes SQL, and \\c \\conninfo \\d \\di \\dn \\ds \\dt \\du \\dv \\echo \\i \\l \\q \\x.\n"


class _Psql:
    """The methods that run something return whether it succeeded."""

    def __init__(self, call: Call, flags: Flags, client: Client) -> None:
        self._call, self.client = call, client
        separator = flags.text("field-separator", "|")
        self._style = Style("no-align" not in flags, "expanded" in flags, "tuples-only" in flags, separator)
        self._say = (lambda text: None) if "quiet" in flags else call.out
        self._path, self._line, self._sign = "-", 0, "#"
        self.stops_on_error = False
        for each in flags.every("set"):
            self._set_variable(*each.partition("=")[::2])

    @property
    def _place(self) -> str:
        return "" if self._path == "-" else f"psql:{self._path}:{self._line}: "

    def _set_variable(self, name: str, text: str) -> None:
        if name != "ON_ERROR_STOP":
            raise not_simulated(self._call, translations.Message(t"psql: the variable {name}"))
        self.stops_on_error = text.lower() not in ("0", "off", "false")

    async def run_sql(self, sql: str, source: Input) -> bool:
        copied = []
        if reads_input(sql):
            while (line := await source.read_line()) and line.rstrip() != "\\.":
                copied.append(Message(b"d", encode(line)))
            copied.append(Message(b"c"))
            self._line += len(copied)
        replies = await self.client.execute(sql, *copied)
        self._print(replies, sql)
        return all(each.kind != b"E" for each in replies)

    def _print(self, replies: list[Message], sql: str) -> None:
        table, has_output = None, False
        for each in replies:
            has_output |= each.kind in b"TH"
            if each.kind == b"T":
                table = Table(list(each.columns), [])
            elif each.kind == b"D" and table:
                table.rows += rows_of([each])
            elif each.kind == b"d":
                self._call.out(decode(each.body))
            elif each.kind in b"EN":
                self._call.err(self._place + format_error(each.fields, sql))
            elif each.kind == b"A":
                channel, payload, *_ = Message(b"", each.body[4:]).texts
                self._call.out(f'Asynchronous notification "{channel}" with payload "{payload}" received.\n')
            elif each.kind == b"C":
                self._call.out(format_table(table, self._style) if table else "")
                if not has_output or each.texts[0].startswith(("INSERT", "UPDATE", "DELETE", "MERGE")):
                    self._say(f"{each.texts[0]}\n")
                table, has_output = None, False

    async def run_command(self, line: str) -> bool:
        """A line that begins with a backslash."""
        try:
            await self._obey([each.strip("'") for each in line[1:].strip().removesuffix(";").split()])
        except SqlError as error:
            self._call.err(f"{self._place}{error}\n")
            return False
        return True

    async def _obey(self, words: list[str]) -> None:
        match words:
            case ["q" | "quit"]:
                raise Failure("", 0)
            case ["?"]:
                self._call.out(_HELP)
            case ["c" | "connect", *names]:
                await self._reconnect(names)
            case ["conninfo"]:
                text = 'You are connected to database "{dbname}" as user "{user}" on "{host}" at port "{port}".\n'
                self._call.out(text.format_map(self.client.target))
            case ["x"] | ["x", "on" | "off"]:
                self._style.is_expanded = words[1] == "on" if words[1:] else not self._style.is_expanded
                self._say(f"Expanded display is {'on' if self._style.is_expanded else 'off'}.\n")
            case ["echo", *rest]:
                self._call.out(" ".join(rest) + "\n")
            case ["set", name, text]:
                self._set_variable(name, text)
            case ["i", path]:
                await self.run_file(path)
            case _:
                await self._show_objects(words)

    async def _show_objects(self, words: list[str]) -> None:
        match words:
            case [name] if name in catalog.LISTS:
                subject, sql = catalog.LISTS[name]
                if (listed := await catalog.select(self.client, sql, f"List of {subject}")).rows:
                    self._call.out(format_table(listed, self._style))
                else:
                    self._call.err(f"Did not find any {subject}.\n")
            case ["d", name] if "*" not in name:
                if (table := await catalog.describe(self.client, name)) is None:
                    raise SqlError("", f'Did not find any relation named "{name}".')
                self._call.out(format_table(table, self._style))
            case _:
                raise SqlError("", f"\\{' '.join(words)}: not simulated in the playground. {_HELP.strip()}")

    async def _reconnect(self, names: list[str]) -> None:
        keys = ("dbname", "user", "host", "port")
        given = {key: name.strip('"') for key, name in zip(keys, names, strict=False) if name != "-"}
        kept = {key: text for key, text in self.client.target.items() if key != "password" or "user" not in given}
        try:
            await (client := Client(self._call, kept | given)).open()
        except Failure as failure:
            if isinstance(self._call.stdin, Keyboard) and not self._place:
                raise SqlError("", f"{failure.text}\nPrevious connection kept") from None
            raise
        self.client.close()
        self.client = client
        self._say('You are now connected to database "{dbname}" as user "{user}".\n'.format_map(client.target))

    async def _prompt(self, keyboard: Keyboard, pending: str) -> str:
        client = self.client
        if client.status == b"I":
            self._sign = "#" if rows_of(await client.execute("SHOW is_superuser")) == [["on"]] else ">"
        state = {b"T": "*", b"E": "!"}.get(client.status, "")
        line = await keyboard.read(f"{client.target['dbname']}{find_end(pending)[1]}{state}{self._sign} ")
        return line if pending else {"exit": "", "quit": "", "help": "\\?\n"}.get(line.strip(" ;\n"), line)

    async def run_file(self, path: str) -> None:
        source = self._call.stdin if path == "-" else Input.of(await self._call.read(path))
        pending, outer = "", (self._path, self._line)
        self._path, self._line = path, 0
        while line := await (self._prompt(source, pending) if isinstance(source, Keyboard) else source.read_line()):
            self._line += 1
            pending = strip_leading(pending + line)
            while (";" in line or "\\" in line) and (end := find_end(pending)[0]) >= 0:
                if pending[end] == ";":
                    succeeded, rest = await self.run_sql(pending[: end + 1], source), pending[end + 1 :]
                else:
                    command, _, rest = pending[end:].partition("\n")
                    succeeded, rest = await self.run_command(command), pending[:end] + rest
                self._stop_unless(succeeded or isinstance(source, Keyboard))
                pending = strip_leading(rest)
        if pending and not isinstance(source, Keyboard):
            self._stop_unless(await self.run_sql(pending.rstrip(), source))
        self._path, self._line = outer

    def _stop_unless(self, succeeded: bool) -> None:
        if self.stops_on_error and not succeeded:
            raise Failure("", 3)


async def run(call: Call) -> int:
    flags = options("psql", _OPTIONS, call.arguments, 2)
    if "version" in flags:
        call.out(f"psql (PostgreSQL) {MAJOR} (simulated)\n")
        return 0
    if "command" in flags and "file" in flags:
        raise not_simulated(call, translations.Message("psql with both -c and -f"))
    target = target_of(call, flags, *(flags.words or ["postgres"] * ("list" in flags)))
    if "password" in flags:
        target["password"] = await ask_password(call, "Password: ")
    psql, succeeded = _Psql(call, flags, Client(call, target)), True
    try:
        await psql.client.open(may_ask="no-password" not in flags)
        for each in (commands := ["\\l"] if "list" in flags else flags.every("command")):
            if succeeded or not psql.stops_on_error:
                succeeded = await (psql.run_command(each) if each[:1] == "\\" else psql.run_sql(each, call.stdin))
        for path in [] if commands else flags.every("file") or ["-"]:
            if path == "-" and isinstance(call.stdin, Keyboard):
                call.out(f'psql (simulated, server {MAJOR})\nType "help" for help.\n\n')
            await psql.run_file(path)
    finally:
        psql.client.close()
    return int(not succeeded)
