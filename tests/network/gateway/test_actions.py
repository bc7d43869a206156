"""The filters of the HTTPRoute reference, as fields of Envoy's Route."""

import re

import pytest

from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.filters import CORS
from kajitori.network.envoy.resources.scripts import PATHS
from kajitori.network.gateway.actions import Place, action_of

WEB, GONE = {"name": "web"}, {"name": "gone"}
MISSING = ("False", "BackendNotFound", "it is gone")


def find(reference):
    return MISSING if reference["name"] == "gone" else Upstream(reference["name"], "", 80, "", "", None)


def filter_of(kind, /, **fields):
    return {"type": kind, {"CORS": "cors", "URLRewrite": "urlRewrite"}.get(kind, kind[0].lower() + kind[1:]): fields}


def action(*filters, prefix="/", port=80, **rule):
    return action_of({"filters": filters, "backendRefs": [WEB], **rule}, find, Place("http", port), prefix)


def full(path):
    return {"type": "ReplaceFullPath", "replaceFullPath": path}


@pytest.mark.parametrize(
    ("fields", "port", "expected"),
    [
        ({"hostname": "b"}, 80, {"host_redirect": "b"}),
        ({}, 8080, {"port_redirect": 8080}),
        ({"scheme": "https", "hostname": "b"}, 8080, {"scheme_redirect": "https", "host_redirect": "b"}),
        ({"port": 443, "statusCode": 308}, 80, {"port_redirect": 443, "response_code": "PERMANENT_REDIRECT"}),
        ({"path": full("/a")}, 80, {"path_redirect": "/a"}),
        ({"path": full("")}, 80, {"path_redirect": "/"}),
    ],
)
def test_a_redirect_omits_the_well_known_port_of_its_scheme(fields, port, expected):
    found = action(filter_of("RequestRedirect", **fields), port=port)
    assert (found.resource["redirect"], found.problem) == ({"response_code": "FOUND"} | expected, None)


@pytest.mark.parametrize(
    ("path", "prefix", "new", "expected"),
    [
        ("/foo/bar", "/foo", "/xyz/", "/xyz/bar"),
        ("/foo/bar", "/foo/", "", "/bar"),
        ("/foo", "/foo", "/", "/"),
        ("/bar", "/", "/xyz", "/xyz/bar"),
        ("/foo/bar", "/", full(r"/\1"), r"/\1"),
        ("/foo", "/", full(""), "/"),
    ],
)
def test_a_rewrite_follows_the_table_of_the_reference(path, prefix, new, expected):
    change = new if isinstance(new, dict) else {"type": "ReplacePrefixMatch", "replacePrefixMatch": new}
    resource = action(filter_of("URLRewrite", hostname="b", path=change), prefix=prefix).resource
    route = resource["route"]
    rewrite = route.get("regex_rewrite") or {"pattern": {"regex": prefix}, "substitution": route["prefix_rewrite"]}
    assert re.sub(rewrite["pattern"]["regex"], rewrite["substitution"], path) == expected
    assert (route["host_rewrite_literal"], route["cluster"], list(resource["metadata"]["filter_metadata"])) == (
        "b",
        "web",
        [PATHS],
    )


@pytest.mark.parametrize(
    ("share", "millionths"),
    [
        ({}, 10**6),
        ({"percent": 0}, 0),
        ({"percent": 5}, 50000),
        ({"fraction": {"numerator": 5}}, 50000),
        ({"fraction": {"numerator": 1, "denominator": 3}}, 333333),
    ],
)
def test_a_mirror_gets_its_share_and_a_missing_one_is_only_reported(share, millionths):
    found = action(*(filter_of("RequestMirror", backendRef=each, **share) for each in (GONE, WEB)))
    assert found.problem == MISSING
    assert found.resource["route"]["request_mirror_policies"] == [
        {
            "cluster": "web",
            "runtime_fraction": {"default_value": {"numerator": millionths, "denominator": "MILLION"}},
            "disable_shadow_host_suffix_append": True,
        }
    ]


@pytest.mark.parametrize(
    ("timeouts", "retry", "expected"),
    [
        ({}, None, ("0s", None)),
        ({"request": "1m"}, None, ("60s", None)),
        ({"request": "1m", "backendRequest": "1500ms"}, None, ("1.5s", None)),
        ({"request": "1m", "backendRequest": "1500ms"}, {}, ("60s", "1.5s")),
    ],
)
def test_only_given_timeouts_apply(timeouts, retry, expected):
    route = action(timeouts=timeouts, retry=retry).resource["route"]
    assert (route["timeout"], route.get("retry_policy", {}).get("per_try_timeout")) == expected


@pytest.mark.parametrize("way", ["request", "response"])
def test_a_backends_own_headers_stay_text(way):
    change = filter_of(
        f"{way.title()}HeaderModifier",
        set=[{"name": "a", "value": "%A%"}],
        add=[{"name": "b", "value": "1"}],
        remove=["c"],
    )
    found = action(backendRefs=[WEB | {"filters": [change, filter_of("CORS")]}, {"name": "idle", "weight": 0}])
    added = [
        {"header": {"key": key, "value": value}, "append_action": f"{how}_IF_EXISTS_OR_ADD"}
        for key, value, how in (("a", "%%A%%", "OVERWRITE"), ("b", "1", "APPEND"))
    ]
    assert found.resource["route"]["weighted_clusters"]["clusters"] == [
        {"name": "web", "weight": 1, f"{way}_headers_to_add": added, f"{way}_headers_to_remove": ["c"]}
    ]
    assert found.unsupported == ["CORS for one backend"]


def test_an_unknown_filter_is_never_skipped():
    unknown = filter_of("ExtensionRef", kind="Login")
    for found in (action(unknown), action(backendRefs=[WEB | {"filters": [unknown]}])):
        assert found.problem[:2] == ("False", "InvalidKind") and found.unsupported
        assert found.resource == {
            "direct_response": {"status": 500, "body": {"inline_string": "500: unsupported filter of kind Login\n"}}
        }


def test_cors_admits_only_the_listed_origins():
    def policy(**fields):
        return action(filter_of("CORS", **fields)).resource["typed_per_filter_config"][CORS]

    assert (policy()["max_age"], policy()["allow_credentials"], policy()["forward_not_matching_preflights"]) == (
        "5",
        False,
        False,
    )
    found = policy(
        allowOrigins=["https://a", "*", "https://*.b"],
        allowMethods="AB",
        allowHeaders="CD",
        exposeHeaders="EF",
        maxAge=9,
        allowCredentials=True,
    )
    assert [
        found[key] for key in ("allow_methods", "allow_headers", "expose_headers", "max_age", "allow_credentials")
    ] == ["A, B", "C, D", "E, F", "9", True]
    exact, *patterns = found["allow_origin_string_match"]
    origins = ["https://x.Y.b", "https://xb", "https://x.b.c"]
    assert exact == {"exact": "https://a"}
    assert [[each for each in origins if re.fullmatch(one["safe_regex"]["regex"], each)] for one in patterns] == [
        origins,
        origins[:1],
    ]
