"""`vi FILE` and the other editors: all open the file in the page."""

from kajitori.learn.shell.call import Call, Failure


async def run(call: Call) -> int:
    if len(call.arguments) != 1 or call.arguments[0].startswith("-"):
        raise Failure(f"{call.name}: " + call.context.text("give one file name", "ファイル名を1つ指定してください"), 2)
    files = call.machine.files
    path = call.path(call.arguments[0])
    text = await call.context.ask(
        "edit", {"name": call.arguments[0], "text": files.read(path) if files.kind(path) else ""}
    )
    if text is not None:
        files.write(path, str(text))
    return 0
