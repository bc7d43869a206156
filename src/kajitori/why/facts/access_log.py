"""The requests and responses in a server's log. Pure."""

import re
from collections import defaultdict
from dataclasses import replace
from itertools import pairwise

from kajitori.why.facts.log_text import REPEATED, Log, without_numbers

_METHOD = r"\b(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)\b"
_RESPONSE = re.compile(
    rf"""^(?=.*?{_METHOD}[^/]{{1,40}}(?://[^/\s]+)?(?P<path>/[^\s?"]*))"""
    rf"""(?:.*?(?:HTTP/[\d.]+\\?" |(?i:status\w*|code)\W{{1,4}}|\| )|.*?{_METHOD}.*?[ (])"""
    r"(?P<status>[1-5]\d\d)(?![\w./%-]| ms| bytes)"
)
"""A line with a method, a path and a status, in any order and format."""
_PROBED = re.compile(r"(?i)kube-probe|GET /(\w+/)?(health\w*|ready\w*|live\w*|ping|metrics|favicon\.ico|robots\.txt) ")
_REJECTED_MIN, _REJECTED_SHARE = 5, 0.25
"""Clients make mistakes, so their errors count only from this number for one path, and this share of all responses."""
_NOT_OPENED = re.compile(r"open\(\) \S+ failed \(2:|is not found \(2:")
_BY_IP = re.compile(r"(?i)(invalid HTTP_HOST header|blocked hosts?): '?\d+\.\d+\.\d+\.\d+\b")
"""Django and Rails have rejected a request without a host name, as a bot sends it."""


def find_responses(log: Log, *, with_probes: bool = False) -> list[re.Match[str]]:
    """The `path` and `status` of each line of an access log."""
    lines = (each for each in log.statements if with_probes or not _PROBED.search(each))
    return [match for line in lines if (match := _RESPONSE.search(line))]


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
    """Return the last response for a path that is still requested and keeps failing, if there is one."""
    responses = find_responses(log)
    by_path: defaultdict[str, list[int]] = defaultdict(list)
    for position, each in enumerate(responses):
        by_path[without_numbers(each["path"])].append(position)

    has_success = any(each["status"] < "400" for each in responses)
    rejected: list[int] = []
    for positions in (each for each in by_path.values() if len(each) >= REPEATED):
        longest_pause = max(later - earlier for earlier, later in pairwise(positions))
        if len(responses) - positions[-1] > max(2 * longest_pause, REPEATED):
            continue
        statuses = [responses[each]["status"] for each in positions]
        if min(statuses[-REPEATED:]) >= "500":
            return responses[positions[-1]].string
        # Browsers and crawlers ask for files that a site need not have.
        is_guess = has_success and "." in responses[positions[-1]]["path"].rpartition("/")[2]
        if min(statuses) >= "400" and len(positions) >= _REJECTED_MIN and not is_guess:
            rejected += positions
    return responses[max(rejected)].string if len(rejected) > _REJECTED_SHARE * len(responses) else ""


def is_rejection(line: str) -> bool:
    """Whether a line is a response with a client's error, or what a server logs beside one for a missing file or
    host name."""
    is_of_file = _NOT_OPENED.search(line) and re.search(_METHOD, line)
    return 400 <= status_in(line) < 500 or bool(is_of_file or _BY_IP.search(line))


def status_in(line: str) -> int:
    """Return the status of a response; 0 for another line."""
    return int(match["status"]) if (match := _RESPONSE.search(line)) else 0


def is_of_probe(line: str) -> bool:
    return bool(_PROBED.search(line))


def is_response(line: str) -> bool:
    return bool(_RESPONSE.search(line))


def without_probes(log: Log) -> Log:
    """Successful probes bury an error. If a probe has failed before, they show a recovery instead."""
    probes = [match for line in log.lines if _PROBED.search(line) and (match := _RESPONSE.search(line))]
    if any(each["status"] >= "500" for each in probes):
        return log
    buried = {each.string for each in probes}
    return replace(log, lines=[each for each in log.lines if each not in buried]) if buried else log
