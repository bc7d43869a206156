"""The errors that end a command with one line, and without a traceback."""


class CommandError(Exception):
    """An error that the user can fix: one line with the object, the reason and the fix."""

    exit_code = 1


class CannotRun(CommandError):
    """The user's own command cannot be started. The exit code is the one that shells use."""

    def __init__(self, command: str, error: OSError) -> None:
        super().__init__(f"{command} cannot be run: {error.strerror}")
        self.exit_code = 127 if isinstance(error, FileNotFoundError) else 126
