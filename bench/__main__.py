"""./run bench                          the main figures, on clusters on this machine (needs root)
./run bench --server URL --token T   the API server load test against any cluster; TLS is not verified
./run bench NAME [--help]            one benchmark:
"""

import sys

from bench import overview
from bench.catalog import ALIASES, BENCHMARKS


def usage() -> str:
    return "\n".join([__doc__, *(f"  {name:16}{benchmark.summary}" for name, benchmark in BENCHMARKS.items())])


def main() -> None:
    first = sys.argv[1] if sys.argv[1:] else ""
    name = ALIASES.get(first, first)
    if first in ("-h", "--help"):
        print(usage())
    elif not first or first.startswith("-"):
        overview.main()
    elif name not in BENCHMARKS:
        sys.exit(f"bench: there is no benchmark named {first!r}\n\n{usage()}")
    else:
        sys.argv[:2] = [f"./run bench {name}", *(("--only", name) if name in overview.PARTS else ())]
        BENCHMARKS[name].load()()


if __name__ == "__main__":
    main()
