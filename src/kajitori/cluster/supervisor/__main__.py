"""The supervisor's entry point: `python -m kajitori.cluster.supervisor DATA_DIR`."""

import os

from kajitori.cluster.supervisor.program import main

if __name__ == "__main__":
    main(os.environ.pop("KAJITORI_SUPERVISOR_NOTES", ""))  # set only by release d4ccf4ad
