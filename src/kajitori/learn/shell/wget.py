"""`wget` on the simulated network, with the output of BusyBox."""

from functools import partial

from kajitori.kit.translations import Message, rewrite
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import encode
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.requests import REDIRECTS_MAX, head_lines, new_request, print_notes, redirection, send
from kajitori.learn.shell.utilities import options, parse_seconds
from kajitori.learn.traffic.responses import Fault, Request, Response
from kajitori.why.explanation import WhyError

_OPTIONS = (
    "q,quiet O,output-document= P= T,timeout= t,tries# S,server-response spider header= U,user-agent= post-data= "
    "no-check-certificate"
)
_FAULTS = {
    Fault.UNKNOWN_HOST: "bad address '{host}'",
    Fault.NO_CONNECTION: "can't connect to remote host ({address}): Connection refused",
    Fault.TIMEOUT: "download timed out",
    Fault.EMPTY: "error getting response",
    Fault.NOT_SIMULATED: Message("this request is not available here"),
}


async def run(call: Call) -> int:
    flags, notes = options("wget", _OPTIONS, call.arguments), list[str]()
    if not flags.words:
        raise Failure("Usage: wget [-q] [-O FILE] [-T SECONDS] [--spider] URL...")
    body = flags.text("post-data") if "post-data" in flags else None
    for word in flags.words:
        host = word.split("://", 1)[-1].partition("/")[0]
        try:
            request = new_request(word, flags.text("user-agent", "Wget"), flags.every("header"), body)
            _save(call, flags, request, await _fetch(call, flags, request, host, notes))
        except WhyError:
            raise Failure(f"wget: bad address '{host}'") from None
        finally:
            print_notes(call, notes)
    return 0


def _say(call: Call, flags: Flags, line: str) -> None:
    if not flags.is_on("quiet"):
        call.err(f"{line}\n")


async def _fetch(call: Call, flags: Flags, request: Request, host: str, notes: list[str]) -> Response:
    for _ in range(REDIRECTS_MAX):
        if address := call.machine.network.address_of(request.url.host):
            _say(call, flags, f"Connecting to {host} ({address}:{request.url.port})")
        [response] = await send(call, request, parse_seconds(call, flags.text("timeout", "0")), notes=notes)
        if response.fault:
            fill = partial(str.format, host=host, address=address or request.url.host)
            raise Failure("wget: " + rewrite(_FAULTS[response.fault], fill))
        if flags.is_on("server-response"):
            call.err("".join(f"  {line}\n" for line in (*head_lines(response), "")))
        if response.status >= 400:
            raise Failure(f"wget: server returned error: {head_lines(response)[0]}")
        if (following := redirection(request, response)) is None:
            return response
        request, host = following, following.headers["host"]
    raise Failure("wget: too many redirections")


def _save(call: Call, flags: Flags, request: Request, response: Response) -> None:
    if flags.is_on("spider"):
        _say(call, flags, "remote file exists")
        return
    default = (flags.text("P") and f"{flags.text('P')}/") + (request.url.path.rpartition("/")[2] or "index.html")
    name, files = flags.text("output-document", default), call.machine.files
    if is_printed := name in ("-", "/dev/stdout"):
        _say(call, flags, "writing to stdout")
        call.out(response.body)
    elif "output-document" not in flags and files.kind(call.path(name)):
        raise Failure(f"wget: can't open '{name}': File exists")
    else:
        files.write(call.path(name), response.body)
        _say(call, flags, f"saving to '{name}'")
    _say(call, flags, f"{name.rpartition('/')[2]:20.20} 100% |{'*' * 32}| {len(encode(response.body)):5}  0:00:00 ETA")
    _say(call, flags, "written to stdout" if is_printed else f"'{name}' saved")
