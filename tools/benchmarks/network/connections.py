"""Short TCP connections, each of which a node has to send to an endpoint. Only the standard library, so that each try
starts at once.

    serve                          reply to each connection on port 7000 with the address that it came to
    ask ADDRESS COUNT              open this many connections one after the other; print the median in microseconds
    watch                          for each address on the input, print when another endpoint responds there
"""

import socket
import statistics
import sys
import time

PORT = 7000
GIVE_UP_S = 60.0


def respond(address: str) -> bytes:
    with socket.create_connection((address, PORT), timeout=5) as connection:
        return connection.recv(64)


def _response_if_any(address: str) -> bytes:
    """Nothing when the connection fails, as it may while rules change."""
    try:
        return respond(address)
    except OSError:
        return b""


def serve() -> None:
    with socket.create_server(("", PORT), backlog=1024) as server:
        print("ready", flush=True)
        while True:
            connection, _ = server.accept()
            with connection:
                connection.send(connection.getsockname()[0].encode())


def ask(address: str, count: int) -> float:
    took = []
    for _ in range(count):
        began_s = time.perf_counter()
        respond(address)
        took.append(time.perf_counter() - began_s)
    return statistics.median(took) * 1e6


def watch() -> None:
    """Times are of the monotonic clock, which all processes of a machine share."""
    for line in sys.stdin:
        address = line.strip()
        before, until_s = respond(address), time.monotonic() + GIVE_UP_S
        print("ready", flush=True)
        while _response_if_any(address) in (before, b"") and time.monotonic() < until_s:
            time.sleep(0.0005)
        print(time.monotonic(), flush=True)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["serve"]:
            serve()
        case ["ask", address, count]:
            print(ask(address, int(count)))
        case ["watch"]:
            watch()
        case _:
            sys.exit(__doc__)
