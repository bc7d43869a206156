"""The requests and responses in a server's log. Pure."""

import re
from collections import defaultdict
from dataclasses import replace

from kajitori.why.facts.log_text import REPEATED, Log

_RESPONSE = re.compile(r'"[A-Z]+ (?P<path>/[^\s?]*)\S* HTTP/[\d.]+" (?P<status>\d{3})\b')
_PROBED = re.compile(r"(?i)kube-probe|GET /(\w+/)?(health\w*|ready\w*|live\w*|ping|metrics|favicon\.ico|robots\.txt) ")
_RESPONSES_JUDGED = 12
_NOT_OPENED = re.compile(r"open\(\) \S+ failed \(2:|is not found \(2:")


def find_responses(log: Log) -> list[re.Match[str]]:
    """The `path` and `status` of each line of an access log, except those of probes."""
    return [match for line in log.statements if (match := _RESPONSE.search(line)) and not _PROBED.search(line)]


def find_failed_request(log: Log) -> str:
    """The last response of an access log, if it is a server error or all requests for its path have failed.
    For a missing file, nginx's line with its path stands for the response."""
    responses = find_responses(log)
    last = {each["path"]: each for each in responses}
    failed = [each for each in responses if each["status"] >= "400" and last[each["path"]]["status"] >= "400"]
    is_frequent = len(failed) >= REPEATED and 3 * len(failed) >= len(responses)
    if not (shown := [each for each in failed if is_frequent or each["status"] >= "500"]):
        return ""
    own = (each for each in reversed(log.statements) if _NOT_OPENED.search(each) and shown[-1]["path"] in each)
    return next(own, shown[-1].string)


def find_failing_path(log: Log) -> str:
    """Return the last response for a path whose latest requests have all had a server error, if there is one."""
    by_path: defaultdict[str, list[re.Match[str]]] = defaultdict(list)
    responses = find_responses(log)
    for each in responses[-_RESPONSES_JUDGED:]:
        by_path[each["path"]].append(each)
    for own in by_path.values():
        is_frequent = len(own) >= REPEATED and own[-1] in responses[-REPEATED:]
        if is_frequent and all(each["status"] >= "500" for each in own):
            return own[-1].string
    return ""


def is_response(line: str) -> bool:
    return bool(_RESPONSE.search(line))


def without_probes(log: Log) -> Log:
    """Successful probes bury an error. If a probe has failed before, they show a recovery instead."""
    probes = [match for line in log.lines if _PROBED.search(line) and (match := _RESPONSE.search(line))]
    if any(each["status"] >= "500" for each in probes):
        return log
    buried = {each.string for each in probes}
    return replace(log, lines=[each for each in log.lines if each not in buried]) if buried else log
