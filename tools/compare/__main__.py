"""python -m tools.compare SUBJECT [OPTIONS]"""

import importlib
import sys

SUBJECTS = (
    "api",
    "clients",
    "dns",
    "drain",
    "ingress",
    "kubectl",
    "mesh",
    "node",
    "peers",
    "playground",
    "programs",
    "protobuf",
    "scheduler",
    "streams",
)


def main(argv: list[str]) -> int:
    if not argv or argv[0] not in SUBJECTS:
        print(f"usage: ./run compare {'|'.join(SUBJECTS)} [--seed N] [--cases N] [--help]", file=sys.stderr)
        return 2
    return int(importlib.import_module(f"tools.compare.{argv[0]}").main(argv[1:]))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
