"""What this process uses. Functions raise OSError, or NotImplementedError in a browser."""

import sys

if sys.platform == "linux":
    import mmap
    import os
    from pathlib import Path

    _START_FIELD = 19
    """Field of /proc/self/stat, counted after the name: the process's start, in clock ticks after the machine's."""

    def resident_bytes() -> int:
        return int(Path("/proc/self/statm").read_text().split()[1]) * mmap.PAGESIZE

    def virtual_bytes() -> int:
        return int(Path("/proc/self/statm").read_text().split()[0]) * mmap.PAGESIZE

    def started_s() -> float:
        fields = Path("/proc/self/stat").read_text().rpartition(")")[2].split()
        booted = next(line for line in Path("/proc/stat").read_text().splitlines() if line.startswith("btime"))
        return float(booted.split()[1]) + int(fields[_START_FIELD]) / os.sysconf("SC_CLK_TCK")

    def open_files() -> int:
        return sum(1 for _ in Path("/proc/self/fd").iterdir())

else:
    import psutil

    def resident_bytes() -> int:
        return int(psutil.Process().memory_info().rss)

    def virtual_bytes() -> int:
        return int(psutil.Process().memory_info().vms)

    def started_s() -> float:
        return float(psutil.Process().create_time())

    def open_files() -> int:
        if sys.platform == "win32":
            return int(psutil.Process().num_handles())
        else:
            return int(psutil.Process().num_fds())
