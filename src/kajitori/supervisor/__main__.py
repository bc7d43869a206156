"""The supervisor's entry point: `python -m kajitori.supervisor DATA_DIR`."""

import os

from kajitori.supervisor.program import main

if __name__ == "__main__":
    main(os.environ.pop("KAJITORI_SUPERVISOR_NOTES", ""))  # set only by release d4ccf4ad
