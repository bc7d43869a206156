"""The calls of Windows that Python lacks. Only Windows imports this module. Functions raise OSError."""

import ctypes
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from ctypes.wintypes import BOOL, DWORD, HANDLE, LPCWSTR, LPVOID
from typing import Any

import psutil

assert sys.platform == "win32"

import _winapi  # noqa: E402

_TERMINATE, _MODIFY_EVENT, _SET_QUOTA = 0x1, 0x2, 0x100
_INVALID_PARAMETER = 87
_EXTENDED_LIMITS, _SILENT_BREAKAWAY, _KILL_ON_CLOSE = 9, 0x1000, 0x2000
_library = ctypes.WinDLL("kernel32", use_last_error=True)


class _JobLimits(ctypes.Structure):
    """JOBOBJECT_EXTENDED_LIMIT_INFORMATION"""

    _fields_ = (
        ("times", ctypes.c_int64 * 2),
        ("flags", DWORD),
        ("working_set", ctypes.c_size_t * 2),
        ("processes", DWORD),
        ("affinity", ctypes.c_size_t),
        ("classes", DWORD * 2),
        ("io", ctypes.c_uint64 * 6),
        ("memory", ctypes.c_size_t * 4),
    )


def _call(name: str, result: Any, *arguments: Any) -> int:
    function = _library[name]
    function.restype = result
    if not (found := function(*arguments)):
        raise ctypes.WinError(ctypes.get_last_error())
    return int(found)


@contextmanager
def _closing(handle: int) -> Iterator[HANDLE]:
    try:
        yield HANDLE(handle)
    finally:
        _winapi.CloseHandle(handle)


def _open_process(pid: int, access: int) -> int:
    try:
        return _winapi.OpenProcess(access, False, pid)
    except OSError as error:
        if error.winerror == _INVALID_PARAMETER:
            raise ProcessLookupError(f"there is no process {pid}") from error
        raise


def terminate(pid: int, exit_code: int) -> None:
    if not psutil.pid_exists(pid):  # for a process that has ended, Windows reports that access is denied
        raise ProcessLookupError(f"process {pid} has ended")
    handle = _open_process(pid, _TERMINATE)
    with _closing(handle):
        _winapi.TerminateProcess(handle, exit_code)


def create_event(name: str) -> int:
    """An event that resets itself when a waiting thread has seen it."""
    return _call("CreateEventW", HANDLE, LPVOID(), BOOL(False), BOOL(False), LPCWSTR(name))


def set_event(name: str) -> None:
    """Raises FileNotFoundError if no process has created it."""
    with _closing(_call("OpenEventW", HANDLE, DWORD(_MODIFY_EVENT), BOOL(False), LPCWSTR(name))) as event:
        _call("SetEvent", BOOL, event)


@contextmanager
def job_of(pid: int) -> Iterator[None]:
    """Windows terminates the process when the block or this process ends. The process's own children are not
    affected."""
    with _closing(_call("CreateJobObjectW", HANDLE, LPVOID(), LPCWSTR())) as job:
        limits = _JobLimits(flags=_KILL_ON_CLOSE | _SILENT_BREAKAWAY)
        _call("SetInformationJobObject", BOOL, job, _EXTENDED_LIMITS, ctypes.byref(limits), ctypes.sizeof(limits))
        with _closing(_open_process(pid, _SET_QUOTA | _TERMINATE)) as process:
            _call("AssignProcessToJobObject", BOOL, job, process)
        yield
