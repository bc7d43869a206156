"""The table of programs. Each is imported when it first runs."""

from importlib import import_module

from kajitori.learn.shell.call import Call, Program


def lazy(module: str, function: str, summary: str) -> Program:
    """A program that is `async def FUNCTION(call: Call) -> int` in `kajitori.learn.shell.MODULE`."""

    async def run(call: Call) -> int:
        code: int = await getattr(import_module(f"kajitori.learn.shell.{module}"), function)(call)
        return code

    return Program(run, summary)


PROGRAMS: dict[str, Program] = {
    "kubectl": lazy("kubectl.main", "run", "Control the cluster; `kubectl help` lists the commands"),
    "k": lazy("kubectl.main", "run", "Short for kubectl"),
    "kajitori": lazy("own_commands", "run", "`kajitori why` explains what is broken, `kajitori history` what changed"),
    "help": lazy("utilities", "help_", "List the programs"),
    "curl": lazy("curl", "run", "Show which simulated pod responds to a request"),
    "ls": lazy("utilities", "ls", "List the files"),
    "cat": lazy("utilities", "cat", "Print files"),
    "rm": lazy("utilities", "rm", "Remove files"),
    "echo": lazy("utilities", "echo", "Print the arguments"),
    "grep": lazy("utilities", "grep", "Print the lines that match a pattern"),
    "head": lazy("utilities", "head", "Print the first lines"),
    "tail": lazy("utilities", "tail", "Print the last lines"),
    "sort": lazy("utilities", "sort", "Sort lines"),
    "uniq": lazy("utilities", "uniq", "Merge equal adjacent lines; -c counts them"),
    "wc": lazy("utilities", "wc", "Count lines (-l), words (-w) or bytes (-c)"),
    "base64": lazy("utilities", "base64", "Encode, or decode with -d"),
    "sleep": lazy("utilities", "sleep", "Wait for a number of seconds"),
}
