"""The supervisor's entry point: `python -m kajitori.cluster.supervisor DATA_DIR`."""

from kajitori.cluster.supervisor.program import main

if __name__ == "__main__":
    main()
