"""`curl` on the simulated network."""

import posixpath
import re
from base64 import b64encode
from dataclasses import replace

from kajitori.kit.translations import Message, rewrite
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import encode
from kajitori.learn.shell.flags import Flags, spellings
from kajitori.learn.shell.requests import REDIRECTS_MAX, head_lines, new_request, print_notes, redirection, send
from kajitori.learn.shell.utilities import options, parse_seconds
from kajitori.learn.traffic.responses import Fault, Request, Response
from kajitori.why.explanation import WhyError

REPEAT_MAX = 1000
_OPTIONS = (
    "s,silent S,show-error i,include I,head f,fail k,insecure cacert= H,header= A,user-agent= u,user= X,request= "
    "d,data= data-binary= L,location v,verbose o,output= O,remote-name w,write-out= m,max-time= connect-timeout= "
    "F,form= resolve= no-progress-meter 4,ipv4 repeat# h,help"
)
_USAGE = f"""\
Usage: curl [OPTIONS] URL...
Sends a simulated request to a Service, a node port, a pod, an Ingress or a forwarded port.
Certificates are not checked. --repeat, which the real curl lacks, sends up to {REPEAT_MAX} requests.
"""
_BOUNDARY = "------------------------d82d3dfc6ce955a7"
_FIELD = re.compile(r'([^="]+)=(?:@([^;,"]+)|(?![@<("])([^;]*))(?:;type=([^;]+))?')
_MEDIA_TYPES = {
    **{f".{name}": f"image/{name}" for name in ("gif", "jpeg", "png")},
    **{".jpg": "image/jpeg", ".svg": "image/svg+xml", ".txt": "text/plain", ".htm": "text/html", ".html": "text/html"},
    **{".pdf": "application/pdf", ".xml": "application/xml"},
}
"""The suffixes that curl knows."""
_FAULTS = {
    Fault.UNKNOWN_HOST: (6, "Could not resolve host: {0.host}"),
    Fault.NO_CONNECTION: (7, "Failed to connect to {0.host} port {0.port} after 0 ms: Couldn't connect to server"),
    Fault.TIMEOUT: (28, "Failed to connect to {0.host} port {0.port} after {1:.0f} ms: Timeout was reached"),
    Fault.EMPTY: (52, "Empty reply from server"),
    Fault.NOT_SIMULATED: (2, Message("this request is not available here")),
}


async def run(call: Call) -> int:
    flags = options("curl", _OPTIONS, call.arguments)
    if flags.is_on("help"):
        call.out(_USAGE + "".join(f"  {each.replace('=', ' ')}\n" for each in spellings(_OPTIONS)))
        return 0
    if not flags.words:
        raise Failure(Message("curl: no URL specified; see `curl --help`"), 2)
    if not 1 <= flags.number("repeat", 1) <= REPEAT_MAX:
        raise Failure(Message(t"curl: --repeat must be from 1 to {REPEAT_MAX}"), 2)
    code = 0
    for word in flags.words:
        try:
            code = await _transfer(call, flags, await _request(call, flags, word))
        except WhyError as error:
            raise Failure(f"curl: (3) {word}: {error}", 3) from None
    return code


async def _form_part(call: Call, field: str) -> str:
    if not (found := _FIELD.fullmatch(field)):
        raise Failure(
            Message(t"curl: -F {field} is not available here; only NAME=TEXT and NAME=@FILE, with ;type=, are"),
            2,
        )
    name, path, text, media_type = found.groups("")
    head = f'Content-Disposition: form-data; name="{name}"'
    if path:
        head += f'; filename="{posixpath.basename(path)}"'
        media_type = media_type or _MEDIA_TYPES.get(posixpath.splitext(path)[1].lower(), "application/octet-stream")
        try:
            text = await call.read(path)
        except FileNotFoundError:
            raise Failure("curl: (26) Failed to open/read local data from file/application", 26) from None
    head += f"\r\nContent-Type: {media_type}" * bool(media_type)
    return f"--{_BOUNDARY}\r\n{head}\r\n\r\n{text}\r\n"


async def _request(call: Call, flags: Flags, address: str) -> Request:
    given = [*flags.every("data"), *flags.every("data-binary")]
    parts = [await call.read(each[1:]) if each.startswith("@") else each for each in given]
    headers = [f"Authorization: Basic {b64encode(encode(each)).decode()}" for each in flags.every("user")]
    if "form" in flags:
        if parts:
            raise Failure("curl: You can only select one HTTP request method! You asked for both -d and -F", 2)
        parts = ["".join([await _form_part(call, each) for each in flags.every("form")]) + f"--{_BOUNDARY}--\r\n"]
        headers.append(f"Content-Type: multipart/form-data; boundary={_BOUNDARY}")
    agent = flags.text("user-agent", "curl/8.14.1")
    request = new_request(address, agent, headers + flags.every("header"), "&".join(parts) if parts else None)
    url, known = request.url, f"{request.url.host}:{request.url.port}:"
    host = next((each.removeprefix(known) for each in flags.every("resolve") if each.startswith(known)), url.host)
    method = flags.text("request", "HEAD" if flags.is_on("head") else request.method)
    return replace(request, url=replace(url, host=host), method=method)


def _timeout_s(call: Call, flags: Flags) -> float:
    return min(
        (parse_seconds(call, flags.text(each)) for each in ("max-time", "connect-timeout") if each in flags), default=0
    )


async def _transfer(call: Call, flags: Flags, request: Request) -> int:
    notes: list[str] = []
    for _ in range(REDIRECTS_MAX):
        responses = await send(call, request, _timeout_s(call, flags), flags.number("repeat", 1), notes)
        if not (flags.is_on("location") and (following := redirection(request, responses[0]))):
            break
        _print_body(call, flags, request, responses[0], "")
        request = following
    else:
        raise Failure(f"curl: (47) Maximum ({REDIRECTS_MAX}) redirects followed", 47)
    codes = [_print(call, flags, request, response) for response in responses]
    print_notes(call, notes if _shows_errors(flags) else ())
    return codes[-1]


def _shows_errors(flags: Flags) -> bool:
    return flags.is_on("show-error") or not flags.is_on("silent")


def _print(call: Call, flags: Flags, request: Request, response: Response) -> int:
    """Returns curl's exit code."""
    code, message = _FAULTS[response.fault] if response.fault else (0, "")
    if response.fault is Fault.EMPTY and request.url.scheme == "https":
        code, message = 35, "TLS connect error: wrong version number"
    elif response.status >= 400 and flags.is_on("fail"):
        code, message = 22, f"The requested URL returned error: {response.status}"
    if not code:
        _print_body(call, flags, request, response, "" if flags.is_on("head") else response.body)
    elif _shows_errors(flags):
        message = rewrite(message, lambda text: text.format(request.url, _timeout_s(call, flags) * 1000))
        call.err(f"curl: ({code}) " + message + "\n")
    written = re.sub(r"%\{(http|response)_code\}", f"{response.status:03}", flags.text("write-out"))
    if unknown := re.search(r"%\{\w+\}", written):
        raise Failure(
            Message(t"curl: {unknown[0]} is not available here; only %{{http_code}} is"),
            2,
        )
    call.out(written.replace("\\n", "\n").replace("\\t", "\t"))
    return code


def _print_body(call: Call, flags: Flags, request: Request, response: Response, body: str) -> None:
    head = [*head_lines(response), ""]
    if flags.is_on("verbose"):
        sent = (f"{name.title()}: {text}" for name, text in request.headers.items())
        call.err("".join(f"> {line}\n" for line in (f"{request.method} {request.target} HTTP/1.1", *sent, "")))
        call.err("".join(f"< {line}\n" for line in head))
    text = "".join(f"{line}\n" for line in head if flags.is_on("include") or flags.is_on("head")) + body
    name = request.url.path.rpartition("/")[2] if flags.is_on("remote-name") else flags.text("output", "-")
    if name in ("-", "/dev/stdout"):
        call.out(text)
    else:
        call.machine.files.write(call.path(name), text)
