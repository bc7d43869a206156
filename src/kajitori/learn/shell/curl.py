"""`curl` for simulated pods. It finds the pod that a request would reach, and sends nothing."""

import random
from http import HTTPStatus

from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.utilities import options
from kajitori.learn.traffic.responses import Fault, Response
from kajitori.learn.traffic.routing import destination
from kajitori.why.explanation import WhyError
from kajitori.why.http_request import HttpRequest

REPEAT_MAX = 1000
_OPTIONS = "s,silent S,show-error i,include I,head f,fail k,insecure H,header= repeat# h,help"
_USAGE = f"""\
Usage: curl [OPTIONS] URL...
Shows which simulated pod responds to a request for a Service, a node port, a pod's address or an Ingress.
The route is that of the cluster's objects. The response is simulated, and nothing is sent.
 -f, --fail               Fail on HTTP errors, without output
 -H, --header 'Host: X'   Set the Host header
 -i, --include            Print the status line too
 -I, --head               Print only the status line
 -k, --insecure           Has no effect: certificates are never checked
 -s, --silent             Print no errors, unless with -S, --show-error
     --repeat N           Send N requests, at most {REPEAT_MAX} (the real curl lacks this option)
"""
_FAULTS = {
    Fault.UNKNOWN_HOST: (6, "Could not resolve host: {0.host}"),
    Fault.NO_CONNECTION: (7, "Failed to connect to {0.host} port {0.port} after 0 ms: Couldn't connect to server"),
    Fault.TIMEOUT: (28, "Failed to connect to {0.host} port {0.port} after 0 ms: Timeout was reached"),
    Fault.NOT_SIMULATED: (2, "this request is not available here"),
}


async def run(call: Call) -> int:
    flags = options("curl", _OPTIONS, call.arguments)
    if flags.is_on("help"):
        call.out(_USAGE)
        return 0
    if not flags.words:
        raise Failure("curl: no URL specified; see `curl --help`", 2)
    if not 1 <= (count := flags.number("repeat", 1)) <= REPEAT_MAX:
        raise Failure(f"curl: --repeat must be from 1 to {REPEAT_MAX}", 2)
    code, host = 0, _host(flags)
    for word in flags.words:
        url = word if "://" in word else f"http://{word}"
        try:
            request = HttpRequest.of(url)
            found = await destination(call.context.client, url, call.context.namespace, host)
        except WhyError as error:
            raise Failure(f"curl: (3) {word}: {error}", 3) from None
        responses = found.send(count, random.Random())
        for response in responses:
            code = _print(call, flags, request, response)
        if _shows_errors(flags):
            for note in dict.fromkeys([*found.notes, *(each.reason for each in responses if each.reason)]):
                call.err(f"note: {note}\n")
    return code


def _host(flags: Flags) -> str:
    host = ""
    for header in flags.every("header"):
        name, _, host = header.partition(":")
        if name.lower() != "host":
            raise Failure(f"curl: the header {name} is not available here; only Host is", 2)
    return host.strip()


def _shows_errors(flags: Flags) -> bool:
    return flags.is_on("show-error") or not flags.is_on("silent")


def _print(call: Call, flags: Flags, request: HttpRequest, response: Response) -> int:
    """Returns curl's exit code."""
    if response.fault:
        code, message = _FAULTS[response.fault]
    elif response.status >= HTTPStatus.BAD_REQUEST and flags.is_on("fail"):
        code, message = 22, f"The requested URL returned error: {response.status}"
    else:
        if flags.is_on("include") or flags.is_on("head"):
            call.out(f"HTTP/1.1 {response.status} {HTTPStatus(response.status).phrase}\n\n")
        if not flags.is_on("head"):
            call.out(response.body)
        return 0
    if _shows_errors(flags):
        call.err(f"curl: ({code}) {message.format(request)}\n")
    return code
