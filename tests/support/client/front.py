"""A TLS server, an OIDC issuer and proxies on loopback, which record what a client has sent."""

import base64
import gzip
import http.server
import json
import select
import socket
import socketserver
import ssl
import threading
import time
from contextlib import ExitStack, contextmanager
from urllib.parse import parse_qs

from kajitori.apiserver.authn import pki, pki_files


def id_token(expires_s):
    claims = base64.urlsafe_b64encode(json.dumps({"exp": expires_s}).encode()).decode().rstrip("=")
    return f"e30.{claims}.eA"


VALID, REFRESHED, EXPIRED = map(id_token, (4102444800, 4102444801, 1))


class Front:
    """`seen` has the requests and tunnels. `failures` are the next responses, each a status and its Retry-After."""

    def __init__(self):
        self.ports, self.seen, self.failures = {}, [], []
        self.rejected = set()


class _Api(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def do_GET(self):
        front = self.server.front
        if self.path.endswith("openid-configuration"):
            return self.respond(200, {"token_endpoint": f"https://127.0.0.1:{front.ports['TLS']}/token"})
        peer = self.request.getpeercert() if isinstance(self.request, ssl.SSLSocket) else None
        shown = ("authorization", "impersonate-", "accept-encoding", "host")
        headers = {name.lower(): self.headers.get_all(name) for name in self.headers if name.lower().startswith(shown)}
        if (path := self.path.partition("?")[0]).endswith("/probe"):
            front.seen.append({"path": path, "certificate": peer and peer["subject"][-1][0][1], **headers})
            if front.failures:
                status, delay = front.failures.pop(0)
                return self.respond(status, {}, {} if delay is None else {"Retry-After": delay})
        return self.respond(401 if self.headers["Authorization"] in front.rejected else 200, {"ok": True})

    def do_POST(self):
        """This issuer takes the client's secret only in the form."""
        form = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.server.front.seen.append((self.headers["Authorization"], form))
        if "client_id" not in form or form["refresh_token"] != ["first"]:
            return self.respond(400, {"error": "invalid_grant"})
        return self.respond(200, {"access_token": "a", "id_token": REFRESHED, "refresh_token": "second"})

    def respond(self, status, document, headers=()):
        body, headers = json.dumps(document).encode(), dict(headers)
        if self.headers["Accept-Encoding"] == "gzip":
            body, headers["Content-Encoding"] = gzip.compress(body), "gzip"
        self.send_response(status)
        for name, value in {"Content-Type": "application/json", "Content-Length": len(body), **headers}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)


class _Proxy(socketserver.BaseRequestHandler):
    """HTTP CONNECT and SOCKS5. Whatever is asked for, it connects to the TLS server."""

    def handle(self):
        client, front = self.request, self.server.front
        first = client.recv(4096)
        front.seen.append(self.greet_socks(first) if first[0] == 5 else self.greet_http(first.decode()))
        with socket.create_connection(("127.0.0.1", front.ports["TLS"])) as server:
            while data := (ready := select.select([client, server], [], [])[0][0]).recv(65536):
                (server if ready is client else client).sendall(data)

    def greet_http(self, head):
        self.request.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
        return "CONNECT", head.split()[1], [line for line in head.splitlines() if line.startswith("Proxy-Auth")]

    def greet_socks(self, first):
        client, password = self.request, b""
        client.sendall(b"\5\2" if 2 in first[2:] else b"\5\0")
        if 2 in first[2:]:
            password = client.recv(4096)
            client.sendall(b"\1\0")
        target = client.recv(4096)
        client.sendall(b"\5\0\0\1" + bytes(6))
        return "SOCKS", target, password


class _Server(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 64

    def handle_error(self, *_):
        """Clients abort their connections, and reject certificates."""


@contextmanager
def serving(folder):
    """Writes ca.crt, and the certificates and keys of ann and bob."""
    now_s, front = time.time(), Front()
    ca = pki_files.ensure_ca(folder, "ca", "front", now_s)
    pki_files.write_pair(folder / "front", pki.issue_serving(ca, "front", ("127.0.0.1", "api.localhost"), now_s))
    for user in ("ann", "bob"):
        pki_files.ensure_client(folder / user, ca, user, (), now_s)
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=folder / "ca.crt")
    tls.load_cert_chain(folder / "front.crt", folder / "front.key")
    tls.verify_mode = ssl.CERT_OPTIONAL
    with ExitStack() as stack:
        for name, handler in {"TLS": _Api, "PLAIN": _Api, "PROXY": _Proxy, "TLS_PROXY": _Proxy}.items():
            server = stack.enter_context(_Server(("127.0.0.1", 0), handler))
            server.front, front.ports[name] = front, server.server_address[1]
            if name.startswith("TLS"):
                server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            stack.callback(server.shutdown)
        closed = stack.enter_context(socket.socket())
        closed.bind(("127.0.0.1", 0))
        front.ports["CLOSED"] = closed.getsockname()[1]
        yield front
