"""`vi FILE` and the other editors: all open the file in the page."""

from itertools import count

from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import FileSystem
from kajitori.learn.shell.streams import Keyboard


async def run(call: Call) -> int:
    terminal = call.machine.terminal
    if len(call.arguments) != 1 or call.arguments[0].startswith("-"):
        usage = Message("give one file name")
        raise Failure(f"{call.name}: {terminal.translate(usage) if terminal else usage}", 2)
    ask = terminal.ask if terminal else call.stdin.ask if isinstance(call.stdin, Keyboard) else None
    if ask is None:
        raise Failure(Message(t"{call.name}: the input is not a terminal: use `kubectl exec -it`"))
    files = call.machine.files
    path = call.path(call.arguments[0])
    original = _read(files, path)
    text = await ask("edit", {"name": call.arguments[0], "text": original})
    if text is None:
        return 0
    if _read(files, path) in (original, text):
        files.write(path, str(text))
        return 0
    copy = next(each for number in count(1) if not files.kind(each := f"{path}.{number}"))
    files.write(copy, str(text))
    raise Failure(Message(t"{call.name}: {path} was changed while you edited it: your text is saved as {copy}"))


def _read(files: FileSystem, path: str) -> str:
    return files.read(path) if files.kind(path) else ""
