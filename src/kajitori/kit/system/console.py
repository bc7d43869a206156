"""The user's terminal, shell and desktop."""

import io
import os
import shlex
import sys

_DESKTOP = ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")


def use_utf8() -> None:
    """On Windows, Python gives pipes and files a legacy code page, which lacks most characters of API objects."""
    if sys.platform == "win32":
        for stream in (sys.stdin, sys.stdout, sys.stderr):
            if isinstance(stream, io.TextIOWrapper):
                stream.reconfigure(encoding="utf-8", errors=stream.errors)


def write_to_terminal(text: str) -> bool:
    """Write to the terminal that is the standard input, wherever the outputs go. Returns whether that worked.

    A command in a sandbox has no controlling terminal, so it cannot open /dev/tty.
    """
    try:
        target = os.open("CONOUT$", os.O_WRONLY) if sys.platform == "win32" else os.dup(sys.stdin.fileno())
        with os.fdopen(target, "w", encoding="utf-8", errors="replace") as terminal:
            terminal.write(text)
    except OSError:
        return False
    return True


def has_desktop() -> bool:
    """Without one, `webbrowser` would start a text browser in the terminal."""
    return sys.platform in ("darwin", "win32") or any(map(os.environ.get, _DESKTOP))


def quoted(word: str) -> str:
    """A word for the user's shell, which on Windows is PowerShell."""
    if sys.platform == "win32":
        return "'" + word.replace("'", "''") + "'"
    else:
        return shlex.quote(word)


def export_command(name: str, value: str) -> str:
    """The shell command that sets an environment variable."""
    if sys.platform == "win32":
        return f"$env:{name} = {quoted(value)}"
    else:
        return f"export {name}={quoted(value)}"


def port_owner_command(protocol: str, port: int) -> str:
    """The shell command that shows which process listens on a `tcp` or `udp` port."""
    if sys.platform == "linux":
        return f"ss -Hlnp{protocol[0]} 'sport = :{port}'"
    elif sys.platform == "win32":
        return f"netstat -ano -p {protocol} | findstr :{port}"
    else:
        return f"lsof -nP -i {protocol}:{port}"


def kill_command(pid: int) -> str:
    if sys.platform == "win32":
        return f"taskkill /f /pid {pid}"
    else:
        return f"kill -9 {pid}"
