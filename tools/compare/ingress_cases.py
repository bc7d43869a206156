"""Random hosts with Ingresses, and random requests for them."""

import base64
import random
from dataclasses import dataclass

PASSWORD = "Basic " + base64.b64encode(b"anna:tulip").decode()
OFFICE = "127.0.0.2"
AUTH_URL = "http://auth.shop.svc.cluster.local/check"
BACKENDS = 4

_WORDS = ("a", "api", "Admin", "v1", "x:y", "@me", "a.b", "a+b", "~u", "a=b")
_ODD_WORDS = ("a%20b", "%C3%A9", "a%26b", "a%3Fb", "a%25b", "a%23b", "a%2Bb", "a;b", "a%7Cb", "...", "https:")
_PATTERNS = ("/{}(/|$)(.*)", "/{}/(.*)", "/{}/([0-9a-z]+)$", "/({}|v1)/(.+)", "/(.*)", "/{}/?(.*)")
_TARGETS = (
    *("/", "/$1", "/$2", "/new/$1/$2", "/index.php?page=$1", "/$2?from=$1", "/fixed?", "/$1?", "/$host/$1"),
    *("https://new.test/$1", "https://new.test/$2?from=$1", "$scheme://new.test/fixed?"),
)
_REDIRECTS = ("https://new.test", "https://new.test/a?b=c", "https://new.test$request_uri", "/in$is_args$args")
_VALUES = ("/prefix", "/$1", "$host", "$service_name.$namespace", "$arg_q-$http_x_zone")


@dataclass(frozen=True, slots=True)
class Site:
    """An Ingress with one path. Annotations are those of ingress-nginx, without their prefix."""

    path: str
    kind: str
    backend: int
    notes: dict[str, str]


@dataclass(frozen=True, slots=True)
class Request:
    path: str
    headers: dict[str, str]
    source: str


def random_sites(rng: random.Random) -> list[Site]:
    """The Ingresses of one host, with different paths."""
    sites = (_site(rng, backend) for backend in range(rng.randint(1, BACKENDS)))
    return list({site.path.lower(): site for site in sites}.values())


def _site(rng: random.Random, backend: int) -> Site:
    notes: dict[str, str] = {}
    path = "/" + "/".join(rng.choices(_WORDS, k=rng.choice((0, 1, 1, 2))))
    kind = rng.choice(("Prefix", "Prefix", "Exact", "ImplementationSpecific"))
    if rng.random() < 0.25:
        path, kind = rng.choice(_PATTERNS).format(rng.choice(_WORDS)), "ImplementationSpecific"
        notes["use-regex"] = "true"
    if rng.random() < (0.8 if notes else 0.15):
        notes["rewrite-target"] = rng.choice((*_TARGETS, *([] if notes else [path])))
        if notes["rewrite-target"] != path and rng.random() < 0.3:
            notes["x-forwarded-prefix"] = rng.choice(_VALUES)
    optional = (
        (0.08, rng.choice(("permanent-redirect", "temporal-redirect")), rng.choice(_REDIRECTS)),
        (0.05, "app-root", "/home"),
        (0.1, "upstream-vhost", rng.choice(("inner.test", *_VALUES[2:4]))),
        (0.2, "allowlist-source-range", OFFICE),
        (0.08, "denylist-source-range", rng.choice((OFFICE, "127.0.0.1"))),
        (0.15, "auth-type", "basic"),
        (0.15, "auth-url", AUTH_URL),
        (0.3, "satisfy", "any"),
    )
    notes |= {name: value for share, name, value in optional if rng.random() < share}
    if "auth-type" in notes:
        notes["auth-secret"] = "users"
    if "auth-url" in notes:
        notes["auth-response-headers"] = "x-user"
        if rng.random() < 0.5:
            notes["auth-signin"] = "https://login.test/?rd=$request_uri"
    return Site(path, kind, backend, notes)


def random_request(rng: random.Random, sites: list[Site]) -> Request:
    """Most paths begin with the words of a rule, in some spelling."""
    start = [
        word
        for part in rng.choice(sites).path.split("/")
        if (word := part.strip("(").partition("(")[0].partition("|")[0]) in _WORDS
    ]
    words = [*(start if rng.random() < 0.85 else ()), *rng.choices((*_WORDS, *_ODD_WORDS), k=rng.choice((0, 0, 1, 2)))]
    slashes = rng.choices(("/", "//", "/./", "/x/../", "%2F"), (88, 8, 1, 1, 2), k=len(words))
    path = "".join(slash + _spelled(rng, word) for slash, word in zip(slashes, words, strict=True))
    path = ("" if path.startswith("/") else "/") + path + rng.choice(("", "", "", "/", "x"))
    headers = {"x-zone": "eu", "x-user": "forged"}
    if rng.random() < 0.6:
        headers["authorization"] = PASSWORD
    if rng.random() < 0.8:
        headers["cookie"] = f"user={rng.choice(('anna', 'anna', 'anna', '403', '404'))}"
    return Request(path + rng.choice(("", "", "?q=1", "?u=a//b%20c&q=x")), headers, rng.choice((OFFICE, "127.0.0.1")))


def _spelled(rng: random.Random, word: str) -> str:
    chance = rng.random()
    if chance < 0.1:
        return word.swapcase()
    if chance < 0.2 and "%" not in word:
        at = rng.randrange(len(word))
        return f"{word[:at]}%{ord(word[at]):02x}{word[at + 1 :]}"
    return word
