"""Injects faults between a test cluster and its clients, and records their requests. The cluster's controllers and
nodes are not affected, nor are the test's own clients.

Only administrators may use these paths:

    PUT /kajitori/faults              {"seed": 7, "rules": [{"on": "POST .*/pods", "answer": 429, "times": 2}]}
                                      replaces the rules (`fault_rules`); the response has their `ids`
    GET /kajitori/faults              {"fired": {ID: COUNT}}
    GET, DELETE /kajitori/requests    {"items": [...], "dropped": 0}
    PUT /kajitori/outage?seconds=2    drops every connection and rejects new requests for a while, as a restart does
"""

import itertools
import re
from collections import deque
from collections.abc import Coroutine, Mapping
from random import Random
from typing import Any
from weakref import WeakSet

import orjson

from kajitori.api.errors import BadRequest, Expired
from kajitori.apiserver.http.disruption import OpenWatch, drop_connection, expired_watch
from kajitori.apiserver.http.protocol import Application, HttpConnection
from kajitori.apiserver.requests.info import RequestInfo, request_info
from kajitori.apiserver.requests.response import CONNECTION_TAKEN, Response
from kajitori.apiserver.requests.responses import json_response, status_response
from kajitori.apiserver.requests.types import Handler, Request, RequestContext
from kajitori.app.test_cluster.fault_rules import ERRORS, Rule, read_rule
from kajitori.app.test_cluster.requests import UNDISTURBED
from kajitori.kit.clock import Clock

PATH = "/kajitori"
REQUESTS_MAX = 50_000
"""The requests that are recorded. Older ones are dropped, and counted."""
RULES_MAX = 10_000
"""The rules whose counts are remembered; the oldest are forgotten."""


class Faults:
    """Stands between the listener and the server: `around(application)` is what the listener serves. `exempt` is the
    client certificate, in DER, of programs that a test runs for itself."""

    def __init__(self, clock: Clock, exempt: bytes) -> None:
        self._clock = clock
        self._exempt = exempt
        self._rules: list[Rule] = []
        self._known: dict[str, Rule] = {}
        self._ids = itertools.count(1)
        self._rng = Random(0)
        self._back_s = 0.0
        """When an outage ends."""
        self._connections: WeakSet[HttpConnection] = WeakSet()
        self._watches: dict[OpenWatch, None] = {}
        """The open watches, oldest first, so that a seed makes the same choices."""
        self._requests: deque[dict[str, Any]] = deque(maxlen=REQUESTS_MAX)
        self._count = 0

    def around(self, application: Application) -> Application:
        def respond(request: Request) -> Coroutine[Any, Any, Response]:
            is_own = UNDISTURBED in request.headers or request.certificate == self._exempt
            if is_own or request.path.startswith(f"{PATH}/"):
                return application(request)
            if isinstance(request.connection, HttpConnection):
                self._connections.add(request.connection)
            return self._recorded(application, request)

        return respond

    def path_handlers(self) -> Mapping[str, Handler]:
        return {PATH: self._control}

    async def _control(self, context: RequestContext) -> Response:
        match context.method, context.path.removeprefix(PATH):
            case "PUT", "/faults":
                return json_response({"ids": self._replace_rules(context.body)})
            case "GET", "/faults":
                return json_response({"fired": {name: rule.fired for name, rule in self._known.items()}})
            case "GET", "/requests":
                return json_response({"items": list(self._requests), "dropped": self._count - len(self._requests)})
            case "DELETE", "/requests":
                self._requests.clear()
                self._count = 0
            case "PUT", "/outage":
                self._begin_outage(context)
            case _:
                raise BadRequest(f"use PUT or GET {PATH}/faults, GET or DELETE {PATH}/requests, or PUT {PATH}/outage")
        return json_response({})

    def _begin_outage(self, context: RequestContext) -> None:
        if not re.fullmatch(r"[0-9]{1,9}(\.[0-9]+)?", seconds := context.query.get("seconds", "0")):
            raise BadRequest(f"seconds {seconds!r}: must be a number, 0 or more")
        self._back_s = self._clock.monotonic() + float(seconds)
        for connection in list(self._connections):
            if connection is not context.request.connection:
                connection.abort()

    def _replace_rules(self, body: bytes) -> list[str]:
        try:
            document = orjson.loads(body)
        except orjson.JSONDecodeError as error:
            raise BadRequest(f"the rules are not JSON: {error}") from error
        fields = {"seed": 0, **document} if isinstance(document, dict) else {}
        if {name: type(value) for name, value in fields.items()} != {"rules": list, "seed": int}:
            raise BadRequest('send {"rules": [RULE, ...]}, and optionally a whole number as "seed"')
        self._rules, self._rng = list(map(read_rule, fields["rules"])), Random(fields["seed"])
        named = {str(next(self._ids)): rule for rule in self._rules}
        self._known = dict([*self._known.items(), *named.items()][-RULES_MAX:])
        for watch in list(self._watches):
            watch.be_punctual()
            if watch in self._watches:
                self._reach(watch)
        return list(named)

    def _reach(self, watch: OpenWatch) -> None:
        rule = self._rule_for("WATCH", watch.request.path, is_open=True)
        if rule is None:
            return
        if rule.late_s:
            self._delay(watch, rule, is_counted=False)
            return
        rule.fired += 1
        if rule.answer:
            watch.fail(ERRORS[rule.answer](watch.info))
        elif isinstance(watch.request.connection, HttpConnection):
            watch.request.connection.abort()

    def _delay(self, watch: OpenWatch, rule: Rule, *, is_counted: bool) -> None:
        """The rule has fired only when it has delayed an event."""

        def delay_s() -> float:
            nonlocal is_counted
            rule.fired += not is_counted
            is_counted = True
            return self._rng.uniform(0, rule.late_s)

        watch.delay = delay_s

    def _rule_for(self, method: str, path: str, *, is_open: bool = False) -> Rule | None:
        """The first rule that applies; this uses up one of its `times`."""
        for rule in self._rules:
            if rule.times == 0 or (rule.only_late and method != "WATCH") or not rule.on.search(f"{method} {path}"):
                continue
            if is_open and not rule.reaches_open_watches:
                if rule.answer or rule.cut or rule.delay_s:
                    continue
                return None  # an exemption
            if self._rng.random() < rule.share:
                if rule.times is not None:
                    rule.times -= 1
                return rule
        return None

    async def _recorded(self, application: Application, request: Request) -> Response:
        info = request_info(request.method, request.path, request.query)
        method = "WATCH" if info.verb == "watch" else request.method
        is_down = self._clock.monotonic() < self._back_s
        rule = None if is_down else self._rule_for(method, request.path)
        record = {
            "method": method,
            "path": request.path,
            "query": request.query.text,
            "user_agent": request.headers.get("user-agent", ""),
            "code": 0,
            "faulted": is_down or (rule is not None and bool(rule.answer or rule.cut or rule.delay_s or rule.late_s)),
        }
        self._requests.append(record)
        self._count += 1
        response = None if is_down else await self._disturbed(application, request, info, rule)
        if response is None:
            return await drop_connection(request)
        record["code"] = response.status
        if method == "WATCH" and response.source is not None:
            response.source = watch = OpenWatch(request, info, response, self._clock, self._watches)
            if rule is not None and rule.late_s and rule in self._rules:
                self._delay(watch, rule, is_counted=not rule.only_late)
        return response

    async def _disturbed(
        self, application: Application, request: Request, info: RequestInfo, rule: Rule | None
    ) -> Response | None:
        """The response; None if the connection is to be dropped."""
        if rule is None or rule.only_late:
            return await application(request)
        rule.fired += 1
        await self._clock.sleep(rule.delay_s)
        if rule.answer == Expired.code and info.verb == "watch":
            return expired_watch()
        if rule.answer:
            return status_response(ERRORS[rule.answer](info), request.headers.get("accept", ""))
        if rule.cut == "before":
            return None
        response = await application(request)
        if not rule.cut or response is CONNECTION_TAKEN:
            return response
        if response.source is not None:
            response.source.stop()
        return None
