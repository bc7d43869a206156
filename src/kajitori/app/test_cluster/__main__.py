"""`python -m kajitori.app.test_cluster FOLDER` is the fork server (`fork_server.py`)."""

import gc


def main() -> None:
    gc.disable()  # nothing that a start makes is garbage; the fork server enables the collector when a cluster is ready
    from kajitori.app.test_cluster.fork_server import main as serve

    serve()


if __name__ == "__main__":
    main()
