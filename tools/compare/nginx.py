"""A real nginx, configured for Ingresses with the directives that ingress-nginx uses, as far as they need no Lua."""

import contextlib
import socket
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from tools.compare.ingress_cases import Site
from tools.harness.echo import LOOPBACK
from tools.harness.ports import free_port

_START_S = 60


def _is_pattern(site: Site) -> bool:
    return "use-regex" in site.notes or site.notes.get("rewrite-target", site.path) != site.path


def _locations(sites: Sequence[Site]) -> list[tuple[str, str, Site]]:
    """The modifier, path and Ingress of each location. A Prefix path is an exact one and one that ends with a slash."""
    found = []
    for site in sites:
        if site.kind == "Prefix" and site.path != "/" and not _is_pattern(site):
            found += [("", f"{site.path}/", site), ("=", site.path, site)]
        else:
            found.append(("=" if site.kind == "Exact" else "", site.path, site))
    found.sort(key=lambda location: (len(location[1]), location[1]), reverse=True)
    return [("~*", f"^{path}", site) for _, path, site in found] if any(map(_is_pattern, sites)) else found


def _directives(site: Site, port: int) -> Iterator[str]:
    notes = site.notes
    yield f"set $namespace shop; set $service_name s{site.backend}"
    if "denylist-source-range" in notes:
        yield f"deny {notes['denylist-source-range']}"
    if "allowlist-source-range" in notes:
        yield f"allow {notes['allowlist-source-range']}; deny all"
    if "auth-url" in notes:
        yield "auth_request /_auth; auth_request_set $user $upstream_http_x_user; proxy_set_header X-User $user"
    if "auth-signin" in notes:
        yield f"error_page 401 = @signin{site.backend}"
    if "auth-type" in notes:
        yield 'auth_basic "x"; auth_basic_user_file users; proxy_set_header Authorization ""'
    yield f'proxy_set_header Host "{notes.get("upstream-vhost", "$http_host")}"'
    yield f"satisfy {notes.get('satisfy', 'all')}"
    for name, code in (("temporal-redirect", 302), ("permanent-redirect", 301)):
        if name in notes:
            yield f"return {code} {notes[name]}"
    if notes.get("rewrite-target", site.path) != site.path:
        yield f'rewrite "(?i){site.path}" {notes["rewrite-target"]} break'
    if "x-forwarded-prefix" in notes:
        yield f'proxy_set_header X-Forwarded-Prefix "{notes["x-forwarded-prefix"]}"'
    yield f"proxy_pass http://{LOOPBACK}:{port}"


def _server(host: str, sites: Sequence[Site], port: int, backends: Sequence[int]) -> str:
    lines = [f"listen {LOOPBACK}:{port}; server_name {host}; port_in_redirect off;"]
    lines.append(f"location = /_auth {{ internal; proxy_pass http://{LOOPBACK}:{backends[0]}/check; }}")
    for site in sites:
        if "app-root" in site.notes:
            lines.append(f"if ($uri = /) {{ return 302 $scheme://$http_host{site.notes['app-root']}; }}")
        if "auth-signin" in site.notes:
            lines.append(f"location @signin{site.backend} {{ return 302 {site.notes['auth-signin']}; }}")
    for modifier, path, site in _locations(sites):
        lines.append(f'location {modifier} "{path}" {{ {"; ".join(_directives(site, backends[site.backend]))}; }}')
    return "server {\n" + "\n".join(lines) + "\n}\n"


@contextlib.contextmanager
def nginx(
    program: str, folder: Path, hosts: Mapping[str, Sequence[Site]], backends: Sequence[int], users: bytes
) -> Iterator[int]:
    """Yields the port. Paths without a location find no file, which gives 404."""
    port = free_port()
    temporary = "".join(f"{kind}_temp_path .;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    servers = "".join(_server(host, sites, port, backends) for host, sites in hosts.items())
    common = f"access_log off; root missing; server_names_hash_max_size 65536; {temporary}"
    (folder / "users").write_bytes(users)
    (folder / "nginx.conf").write_text(
        f"daemon off; master_process off; pid pid; events {{}} http {{ {common}\n{servers} }}"
    )
    with subprocess.Popen([program, "-p", folder, "-c", "nginx.conf", "-e", "error.log"]) as process:
        try:
            deadline_s = time.monotonic() + _START_S
            while not _listens(port):
                if process.poll() is not None or time.monotonic() > deadline_s:
                    raise RuntimeError(f"nginx did not start: {(folder / 'error.log').read_text()}")
                time.sleep(0.05)
            yield port
        finally:
            process.terminate()


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((LOOPBACK, port)) == 0
