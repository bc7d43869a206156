"""Calls a function in a process of its own, which starts with a copy of its arguments.

The process is a fork where possible. Otherwise it is a new interpreter, and cloudpickle copies the arguments, including
the classes that a script or a notebook has defined.
"""

import multiprocessing
import os
import pickle
import sys
import warnings
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from multiprocessing.process import BaseProcess
from types import ModuleType
from typing import Any

from kajitori.kit.system.support import FORKS

Connection = Any
"""An end of a `multiprocessing.Pipe`, whose class differs between systems."""


def start_worker(
    function: Callable[..., None],
    arguments: Sequence[Any],
    *,
    others: Iterable[Connection],
    modules: Iterable[ModuleType],
) -> tuple[BaseProcess, Connection]:
    """Call `function(sender, *arguments)`, and return the receiving end. A send fails when this process has ended.

    `others` are the receiving ends of other workers. `modules` are those of the arguments that cannot be imported.
    Raises pickle.PicklingError for arguments that cannot be copied.
    """
    receiver, sender = multiprocessing.Pipe(duplex=False)
    process: BaseProcess
    with sender:
        if FORKS:
            fork: Any = multiprocessing.get_context("fork")
            process = fork.Process(target=_in_fork, args=(function, sender, arguments, [receiver, *others]))
            with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # notebooks have threads
                process.start()
        else:
            call = _pickled((function, arguments), modules)
            process = multiprocessing.get_context("spawn").Process(target=_in_interpreter, args=(call, sender))
            with _without_users_code():
                process.start()
    return process, receiver


def _in_fork(
    function: Callable[..., None], sender: Connection, arguments: Sequence[Any], inherited: Sequence[Connection]
) -> None:
    for connection in inherited:
        connection.close()
    function(sender, *arguments)


def _in_interpreter(call: bytes, sender: Connection) -> None:
    function, arguments = pickle.loads(call)
    function(sender, *arguments)


def _pickled(value: object, modules: Iterable[ModuleType]) -> bytes:
    import cloudpickle

    for module in modules:
        cloudpickle.register_pickle_by_value(module)
    try:
        return bytes(cloudpickle.dumps(value))
    except (TypeError, AttributeError, RecursionError) as error:
        raise pickle.PicklingError(str(error)) from error


@contextmanager
def _without_users_code() -> Iterator[None]:
    """A new interpreter would run the user's script again, and prefer an `operator.py` in the working directory."""
    main, safe_path = sys.modules["__main__"], os.environ.get("PYTHONSAFEPATH")
    sys.modules["__main__"], os.environ["PYTHONSAFEPATH"] = ModuleType("__main__"), "1"
    try:
        yield
    finally:
        sys.modules["__main__"] = main
        if safe_path is None:
            del os.environ["PYTHONSAFEPATH"]
        else:
            os.environ["PYTHONSAFEPATH"] = safe_path
