"""The instructions that change only the image's configuration."""

import re
import signal
from collections.abc import Callable

from kajitori.api.meta import Object
from kajitori.api.values.go_durations import duration_ns
from kajitori.images.dockerfile.errors import Rejected
from kajitori.images.dockerfile.steps import Stage
from kajitori.images.dockerfile.syntax import Instruction, json_list, split_instruction
from kajitori.images.dockerfile.words import expand, split_words

_PORTS = re.compile(r"(?:.*:)?(\d{1,5})(?:-(\d{1,5}))?(?:/(tcp|udp|sctp)?)?", re.ASCII)
_HEALTH_DURATIONS = {
    "interval": "Interval",
    "timeout": "Timeout",
    "start-period": "StartPeriod",
    "start-interval": "StartInterval",
}


def _pairs(stage: Stage, instruction: Instruction, escape: str) -> dict[str, str]:
    words = split_words(instruction.arguments, escape)
    pairs = [word.split("=", 1) for word in words] if "=" in words[0] else [instruction.arguments.split(None, 1)]
    if any(len(pair) != 2 or not pair[0] for pair in pairs):
        raise Rejected(f"{instruction.keyword} takes NAME=VALUE pairs: put a value with spaces in quotes")
    return {expand(name, stage.environment, escape): expand(value, stage.environment, escape) for name, value in pairs}


def _env(stage: Stage, instruction: Instruction, escape: str) -> None:
    pairs = _pairs(stage, instruction, escape)
    stage.environment |= pairs
    stage.config["Env"] = [f"{name}={value}" for name, value in (environment_of(stage.config) | pairs).items()]


def environment_of(config: Object) -> dict[str, str]:
    return dict(entry.partition("=")[::2] for entry in config.get("Env") or ())


def _label(stage: Stage, instruction: Instruction, escape: str) -> None:
    stage.config["Labels"] = (stage.config.get("Labels") or {}) | _pairs(stage, instruction, escape)


def _maintainer(stage: Stage, instruction: Instruction, _escape: str) -> None:
    stage.document["author"] = instruction.arguments


def _user(stage: Stage, instruction: Instruction, escape: str) -> None:
    stage.config["User"] = expand(instruction.arguments, stage.environment, escape)


def _stop_signal(stage: Stage, instruction: Instruction, escape: str) -> None:
    name = expand(instruction.arguments, stage.environment, escape)
    real_time = re.fullmatch(r"(SIG)?RTM(IN(\+\d+)?|AX(-\d+)?)|[1-9]\d*", name.upper())
    if not real_time and f"SIG{name.upper().removeprefix('SIG')}" not in signal.Signals.__members__:
        raise Rejected(f"{name} is not a signal: use a name such as SIGINT, or a number")
    stage.config["StopSignal"] = name


def _command_of(stage: Stage, instruction: Instruction) -> list[str]:
    words = json_list(instruction.arguments)
    return stage.in_shell(instruction.arguments) if words is None else words


def _cmd(stage: Stage, instruction: Instruction, _escape: str) -> None:
    stage.config["Cmd"], stage.has_own_command = _command_of(stage, instruction), True


def _entrypoint(stage: Stage, instruction: Instruction, _escape: str) -> None:
    stage.config["Entrypoint"] = _command_of(stage, instruction)
    if not stage.has_own_command:
        stage.config.pop("Cmd", None)


def _shell(stage: Stage, instruction: Instruction, _escape: str) -> None:
    if not (shell := json_list(instruction.arguments)):
        raise Rejected('SHELL takes a JSON list, such as ["/bin/bash", "-c"]')
    stage.config["Shell"] = shell


def _expose(stage: Stage, instruction: Instruction, escape: str) -> None:
    ports = stage.config["ExposedPorts"] = stage.config.get("ExposedPorts") or {}
    for word in expand(instruction.arguments, stage.environment, escape).lower().split():
        found = _PORTS.fullmatch(word)
        if not found or not int(found[1]) <= int(found[2] or found[1]) <= 65535:
            raise Rejected(f"{word} is not a port: use a form such as 80, 53/udp or 8000-8010")
        ports |= {f"{port}/{found[3] or 'tcp'}": {} for port in range(int(found[1]), int(found[2] or found[1]) + 1)}


def _volume(stage: Stage, instruction: Instruction, escape: str) -> None:
    words = json_list(instruction.arguments) or instruction.arguments.split()
    paths = [expand(word.strip(), stage.environment, escape) for word in words]
    if not all(paths):
        raise Rejected("a path of VOLUME is empty")
    stage.config["Volumes"] = (stage.config.get("Volumes") or {}) | {path: {} for path in paths}


def _healthcheck(stage: Stage, instruction: Instruction, escape: str) -> None:
    test = split_instruction(instruction.line, instruction.arguments, escape)
    if (test.keyword, bool(test.arguments)) not in (("NONE", False), ("CMD", True)):
        raise Rejected("HEALTHCHECK takes NONE, or CMD and a command")
    words = json_list(test.arguments) if test.arguments else []
    check: Object = {"Test": ["CMD-SHELL", test.arguments] if words is None else [test.keyword, *words]}
    for flag, value in instruction.flags:
        try:
            number = int(value) if flag == "retries" else duration_ns(value)
        except ValueError:
            number = -1
        if number < 0:
            raise Rejected(f"--{flag}={value} is invalid: use a value such as {3 if flag == 'retries' else '30s'}")
        if number:
            check[_HEALTH_DURATIONS.get(flag, "Retries")] = number
    stage.config["Healthcheck"] = check


def _onbuild(stage: Stage, instruction: Instruction, escape: str) -> None:
    keyword = split_instruction(instruction.line, instruction.arguments, escape).keyword
    if keyword in ("ONBUILD", "FROM", "MAINTAINER"):
        raise Rejected(f"{keyword} cannot be an ONBUILD trigger")
    stage.config["OnBuild"] = [*(stage.config.get("OnBuild") or ()), instruction.with_heredocs]


METADATA: dict[str, Callable[[Stage, Instruction, str], None]] = {
    "ENV": _env,
    "LABEL": _label,
    "MAINTAINER": _maintainer,
    "USER": _user,
    "STOPSIGNAL": _stop_signal,
    "CMD": _cmd,
    "ENTRYPOINT": _entrypoint,
    "SHELL": _shell,
    "EXPOSE": _expose,
    "VOLUME": _volume,
    "HEALTHCHECK": _healthcheck,
    "ONBUILD": _onbuild,
}
"""Each takes the stage, an instruction with arguments, and the escape character. They raise Rejected."""
