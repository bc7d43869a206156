"""Which error a log shows, and whether a running process has got over it."""

import pytest

from kajitori.why.facts.errors import KNOWN_ERRORS, recognized
from kajitori.why.facts.log_text import Log
from kajitori.why.facts.mounts import paths_in
from kajitori.why.facts.names import names_host

LINES = {
    "read_only": 'nginx: [emerg] mkdir() "/var/cache/nginx/client_temp" failed (30: Read-only file system)',
    "interpreter": "exec /app/server: no such file or directory",
    "port_in_use": "Error: listen EADDRINUSE: address already in use :::3000",
    "foreign_address": "listen tcp 192.168.1.5:80: bind: cannot assign requested address",
    "privileged_port": "nginx: [emerg] bind() to 0.0.0.0:80 failed (13: Permission denied)",
    "credentials": "ERROR 1045 (28000): Access denied for user 'root'@'10.0.0.4' (using password: YES)",
    "grant": "ERROR: permission denied for schema public",
    "ownership": 'FATAL:  data directory "/var/lib/postgresql/data" has wrong ownership',
    "not_empty": 'initdb: error: directory "/var/lib/postgresql/data" exists but is not empty',
    "permission": "mkdir: cannot create directory '/bitnami/data': Permission denied",
    "variable": "You must specify POSTGRES_PASSWORD to a non-empty value for the superuser.",
    "disk": "write /data/wal/0001: no space left on device",
    "heap": 'Exception in thread "main" java.lang.OutOfMemoryError: Java heap space',
    "open_files": "failed to create fsnotify watcher: too many open files",
    "connections": "FATAL: sorry, too many clients already",
    "silent_resolver": "[error] 7#7: *9 api could not be resolved (110: Operation timed out), client: 10.244.0.1",
    "short_name": "[error] 6#6: *48 api could not be resolved (2: Server failure), client: 10.244.0.1",
    "abandoned_query": "ERROR:  canceling statement due to user request",
    "query_timeout": "pq: canceling statement due to statement timeout",
    "pool": "sqlalchemy.exc.TimeoutError: QueuePool limit of size 1 overflow 0 reached, connection timed out",
    "transaction_lock": "ERROR:  canceling statement due to lock timeout",
    "signature": "jwt.exceptions.InvalidSignatureError: Signature verification failed",
    "origin": "Invalid HTTP_HOST header: 'shop.test'. You may need to add 'shop.test' to ALLOWED_HOSTS.",
    "large_header": "[error] 7#7: *1 upstream sent too big header while reading response header from upstream",
    "schema": 'ERROR: relation "users" does not exist',
    "data_version": "FATAL:  database files are incompatible with server",
    "locked": "[ERROR] InnoDB: Unable to lock ./ibdata1 error: 11",
    "expired_certificate": "x509: certificate has expired or is not yet valid",
    "certificate_name": "x509: certificate is valid for localhost, not api.shop.svc",
    "untrusted_certificate": "x509: certificate signed by unknown authority",
    "protocol": "http: server gave HTTP response to HTTPS client",
    "attribute": "Failed to find attribute 'app' in 'main'.",
    "module": "ModuleNotFoundError: No module named 'flask'",
    "kind": 'no matches for kind "Certificate" in version "cert-manager.io/v1"',
    "option": "flag provided but not defined: -listen",
    "kernel": "max virtual memory areas vm.max_map_count [65530] is too low, increase to at least [262144]",
    "file": "open /etc/app/config.yaml: no such file or directory",
    "syntax": 'nginx: [emerg] unknown directive "lisen" in /etc/nginx/conf.d/default.conf:2',
    "host_rule": 'FATAL:  no pg_hba.conf entry for host "10.96.0.20", user "other", database "other", no encryption',
    "as_root": '"root" execution of the PostgreSQL server is not permitted.',
    "damaged": "PANIC:  could not locate a valid checkpoint record",
    "url": "TypeError: Invalid URL",
    "replica": "READONLY You can't write against a read only replica.",
    "no_password": "Error: SASL: SCRAM-SERVER-FIRST-MESSAGE: client password must be a string",
    "scheme": "java.sql.SQLException: No suitable driver found for postgres://db/shop",
    "port_number": "RangeError [ERR_SOCKET_BAD_PORT]: Port should be >= 0 and < 65536.",
    "undefined": "TypeError: Failed to parse URL from undefined/x",
    "resolver": "[error] 89#89: *1 no resolver defined to resolve cache",
    "index": '[error] 96#96: *1 directory index of "/srv/data/" is forbidden',
    "runtime": "java.lang.UnsupportedClassVersionError: A has been compiled by a more recent version",
    "not_initialized": 'postgres: could not access the server configuration file "/srv/postgresql.conf"',
    "cloud_role": "Not authorized to perform sts:AssumeRoleWithWebIdentity",
    "cloud_identity": "Unable to locate credentials",
    "cpu": "CPU does not support x86-64-v3",
    "processes": "OutOfMemoryError: unable to create native thread",
    "xtables": "Another app is currently holding the xtables lock",
    "migration": "Could not acquire change log lock",
    "peers": "MasterNotDiscoveredException",
    "api_server": "Get https://10.43.0.1:443/version: i/o timeout",
    "sysctl": "sh: can't create /proc/sys/vm/max_map_count: Read-only file system",
    "unknown_user": "KeyError: 'getpwuid(): uid not found: 1000660'",
    "terminal": "EOFError: EOF when reading a line",
    "time_zone": "zoneinfo._common.ZoneInfoNotFoundError: 'No time zone found with key Europe/Munich'",
    "extension": 'psycopg2.errors.FeatureNotSupported: extension "vector" is not available',
    "database_file": "sqlite3.OperationalError: unable to open database file",
    "key_format": "java.security.KeyStoreException: Unrecognized keystore format. Please load it with a specified type",
    "server_disk": "redis.exceptions.ResponseError: MISCONF Redis is configured to save RDB snapshots, but it's",
    "temporary": "FileNotFoundError: [Errno 2] No usable temporary directory found in ['/tmp', '/var/tmp']",
    "server_memory": "redis.exceptions.OutOfMemoryError: command not allowed when used memory > 'maxmemory'.",
    "proxy": "requests.exceptions.ProxyError: HTTPConnectionPool(host='127.0.0.1', port=3128): Max retries exceeded",
    "capability": "ip: RTNETLINK answers: Operation not permitted",
    "shared_memory": "dd: error writing '/dev/shm/x': No space left on device",
    "child_killed": "Killed",
    "worker_timeout": "[CRITICAL] WORKER TIMEOUT (pid:8)",
    "slow_server": "[error] 23#23: *6 upstream timed out (110: Connection timed out) while reading response header",
    "hangup": "redis.exceptions.ConnectionError: Connection closed by server.",
    "too_large": "[error] 8#8: *55 client intended to send too large body: 30 bytes",
    "not_found": "requests.exceptions.HTTPError: 404 Client Error: Not Found for url: http://api/v2/items",
    "server_error": "wget: server returned error: HTTP/1.1 502 Bad Gateway",
    "needless_password": "AuthenticationError: AUTH <password> called without any password configured for the default",
    "access_rule": "[error] 25#25: *4 access forbidden by rule, client: 127.0.0.1",
    "connection": "dial tcp 203.0.113.7:5432: i/o timeout",
}


@pytest.mark.parametrize("name", KNOWN_ERRORS)
def test_a_well_known_error_is_recognized(name):
    assert recognized("log", [LINES[name]]).known == name


@pytest.mark.parametrize(
    ("line", "variable"),
    [
        ("KeyError: 'SECRET_KEY'", "SECRET_KEY"),
        ("run.sh: line 3: DB_HOST: unbound variable", "DB_HOST"),
        ("sh: TOKEN: parameter not set or null", "TOKEN"),
        ("panic: env PORT must be set", "PORT"),
        ("ERROR: missing SSL certificate", ""),
        ("FATAL: required file", ""),
    ],
)
def test_the_missing_variable_is_named(line, variable):
    assert recognized("log", [line]).variable == variable


@pytest.mark.parametrize(
    ("lines", "in_scans", "when_named"),
    [
        (["ERROR no table"], True, True),
        (["GET / 200"] * 9 + ["ERROR no table"], False, True),
        (["connection refused"] * 5 + ["connected"], False, False),
        (["connection refused", "retrying"] * 5, True, True),
        (["Traceback (most recent call last):", '  File "app.py"', "    run()", "ValueError: bad"], True, True),
        (["WARN cannot find a cache, so none is used"], False, False),
        ([], False, False),
    ],
)
def test_only_an_error_that_lasts_counts_for_a_running_process(lines, in_scans, when_named):
    assert [bool(Log("log", lines).current_error(is_strict=each)) for each in (True, False)] == [in_scans, when_named]


def test_the_paths_of_an_error_exclude_urls_and_the_reporting_script():
    assert paths_in("/app/run.sh: line 3: can't open /etc/app.conf. See http://example.com/help") == ["/etc/app.conf"]


@pytest.mark.parametrize(
    ("text", "port", "is_named"),
    [
        ("proxy_pass http://web:80;", 80, True),
        ("dial web.shop.svc:80: refused", 80, True),
        ("cannot reach web.", None, True),
        ("waiting for...web", None, True),
        ("refused\\nweb:80", 80, True),
        ("shop.web:80", 80, False),
        ("proxy_pass http://web:8080;", 80, False),
        ("my-web:80", 80, False),
        ("webhook failed", None, False),
    ],
)
def test_a_host_is_not_named_by_a_longer_word_or_port(text, port, is_named):
    assert names_host(text, "web", port) == is_named
