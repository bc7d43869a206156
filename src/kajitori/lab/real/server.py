"""A server that spends the CPU time that each request names. It runs in a container, with Python's core modules only.

Arguments: the port, and the seconds before it listens. One thread serves the connections in the order of their arrival.
A request is `GET /CPU_SECONDS/DEADLINE`. After the deadline, on the machine's monotonic clock, the response is 503.
"""

import signal
import socket
import sys
import time

QUEUE_MAX = 4096
DRAIN_S = 2.0
"""After SIGTERM, the server ends when no request has come for this long: the Service needs time to remove it."""
_READ_S = 1.0
_OVERHEAD_MAX_S = 0.02


def serve(listener: socket.socket) -> None:
    """Returns when the listener times out."""
    # The handling of a connection counts as part of a request's CPU time, so that the usage is the stated one.
    owed_until_s = reported_s = time.process_time()
    while True:
        try:
            connection, _ = listener.accept()
        except TimeoutError:
            return
        with connection:
            try:
                connection.settimeout(_READ_S)
                cpu_s, deadline_s = map(float, connection.recv(256).split()[1].split(b"/")[1:])
                is_in_time = time.monotonic() <= deadline_s
                if is_in_time:
                    owed_until_s = max(owed_until_s, time.process_time() - _OVERHEAD_MAX_S) + cpu_s
                    while time.process_time() < owed_until_s:
                        pass
                used_s = time.process_time() - reported_s
                reported_s += used_s
                status = "200 OK" if is_in_time else "503 Service Unavailable"
                connection.sendall(f"HTTP/1.0 {status}\r\n\r\n{used_s:.6f}".encode())
            except (OSError, ValueError, IndexError):
                continue  # a probe, or a client that has given up


def main() -> None:
    signal.signal(signal.SIGTERM, lambda _number, _frame: sys.exit())
    time.sleep(float(sys.argv[2]))
    listener = socket.create_server(("", int(sys.argv[1])), backlog=QUEUE_MAX)
    listener.settimeout(DRAIN_S)
    stops: list[int] = []
    signal.signal(signal.SIGTERM, lambda number, _frame: stops.append(number))
    while not stops:
        serve(listener)
    serve(listener)


if __name__ == "__main__":
    main()
