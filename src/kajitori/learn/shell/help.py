"""`help`, and the message for a program that the terminal lacks."""

import textwrap

from kajitori.kit.tables import aligned
from kajitori.learn.shell.call import Call, Context

_EDITOR = "press Editor, below the terminal", "ターミナルの下の「エディター」を使ってください"
_FIXES = {
    **dict.fromkeys(("vi", "vim", "nano", "emacs", "code"), _EDITOR),
    "sudo": ("enter the command without it", "sudoを付けずに入力してください"),
    "$": ("it stands for the prompt, so enter the command without it", "$はプロンプトなので、付けずに入力してください"),
}
_ANY = "`help` lists those that are", "使えるコマンドは`help`で確認できます"


def missing_program(context: Context, name: str) -> str:
    problem = context.text("this command is not available here; ", "このコマンドはここでは使えません。")
    return f"sh: {name}: {problem}{context.text(*_FIXES.get(name, _ANY))}"


async def run(call: Call) -> int:
    programs = call.context.programs
    rows = aligned((name, program.summary) for name, program in programs.items() if program.summary)
    others = textwrap.wrap(" ".join(sorted(name for name, program in programs.items() if not program.summary)), 80)
    syntax = call.context.text(
        "The syntax is that of bash. The home directory has the editor's files.",
        "構文はbashと同じです。ホームディレクトリには、エディターのファイルがあります。",
    )
    call.out("\n".join((*rows, "", *others, "", syntax, "")))
    return 0
