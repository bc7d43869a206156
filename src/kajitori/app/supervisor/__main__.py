"""The supervisor's entry point: `python -m kajitori.app.supervisor DATA_DIR`. It imports the program only when there
is work for it."""

import os
import sys

from kajitori.app.supervisor.resting import CHECK, NOTES, rest, survive_failed_import


def main() -> None:
    notes = os.environ.pop(NOTES, "")
    if notes == CHECK:
        return
    if notes:
        rest(notes)
    loaded = set(sys.modules)
    while True:
        try:
            from kajitori.app.supervisor import program
        except Exception as error:
            if not notes:
                raise
            survive_failed_import(error, loaded)
        else:
            return program.main(notes)


if __name__ == "__main__":
    main()
