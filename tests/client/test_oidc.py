"""The refresh of an ID token follows RFC 6749, sections 2.3.1 and 6."""

import asyncio
import base64
import json
import ssl
from urllib.parse import parse_qs

import pytest
import yaml

from kajitori.client.oidc import get_id_token
from kajitori.configuration.section import BadConfiguration, Section
from tests.support.client.scripted_server import Server, replying, respond


def token(expires_s):
    claims = base64.urlsafe_b64encode(json.dumps({"exp": expires_s}).encode()).decode().rstrip("=")
    return f"head.{claims}.signature"


OLD, NEW = token(1), token(9_000_000_000)
GRANT = {"grant_type": ["refresh_token"], "refresh_token": ["first"]}


@pytest.fixture
def log_in(tmp_path, make_ca):
    """Returns the credential, the issuer's requests, and the kubeconfig's settings afterwards."""
    ca, path = make_ca(), tmp_path / "config"
    (tmp_path / "ca").write_bytes(ca.certificate)
    (tmp_path / "pair").write_bytes(b"".join(ca.issue("issuer", ("127.0.0.1",))))
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "pair")

    async def run(*responses, given=(), stored=(), inline_ca=False):
        issuer = Server(None)
        async with await asyncio.start_server(issuer.serve, "127.0.0.1", 0, ssl=tls) as listener:
            url = f"https://127.0.0.1:{listener.sockets[0].getsockname()[1]}/"
            issuer.handler = replying(respond({"token_endpoint": f"{url}token?a=1"}), *responses)
            config = {"idp-issuer-url": url, "client-id": "a b", "client-secret": "s", "id-token": OLD}
            config |= {"refresh-token": "first", **dict(given)}
            if inline_ca:
                config["idp-certificate-authority-data"] = base64.b64encode(ca.certificate).decode()
            else:
                config["idp-certificate-authority"] = str(tmp_path / "ca")
            user = {"auth-provider": {"config": config | dict(stored)}}
            path.write_text(json.dumps({"users": [{"name": "ann", "user": user}]}))
            credential = await asyncio.to_thread(get_id_token, Section(path, "config", config), "ann")
        saved = yaml.safe_load(path.read_text())["users"][0]["user"]["auth-provider"]["config"]
        return credential, issuer.requests, saved

    return run


@pytest.mark.parametrize("place", ["given", "stored"])
async def test_a_valid_token_is_used_even_if_another_program_has_just_saved_it(log_in, place):
    credential, requests, _ = await log_in(**{place: {"id-token": NEW}})
    assert (credential.token, credential.expires_s, requests) == (NEW, 9_000_000_000 - 10, [])


async def test_new_tokens_are_saved(log_in):
    credential, (discovery, grant), saved = await log_in(respond({"id_token": NEW, "refresh_token": "second"}))
    assert (credential.token, saved["id-token"], saved["refresh-token"]) == (NEW, NEW, "second")
    assert (discovery.method, discovery.target) == ("GET", "/.well-known/openid-configuration")
    assert (grant.method, grant.target, parse_qs(grant.body.decode())) == ("POST", "/token?a=1", GRANT)
    assert grant.headers["authorization"] == "Basic " + base64.b64encode(b"a+b:s").decode()
    assert grant.headers["content-type"] == "application/x-www-form-urlencoded"


async def test_an_issuer_that_rejects_the_header_gets_the_secret_in_the_form(log_in):
    responses = respond({}, "401 Unauthorized"), respond({"id_token": NEW})
    _, requests, saved = await log_in(*responses, given={"id-token": ""}, inline_ca=True)
    assert parse_qs(requests[2].body.decode()) == GRANT | {"client_id": ["a b"], "client_secret": ["s"]}
    assert saved["refresh-token"] == "first"


@pytest.mark.parametrize(
    ("status", "given", "reason"),
    [
        ("200 OK", {}, "no id_token"),
        ("400 Bad", {}, "with 400"),
        ("200 OK", {"refresh-token": ""}, "no refresh-token"),
        ("200 OK", {"client-id": ""}, "client-id"),
        ("200 OK", {"idp-issuer-url": ""}, "idp-issuer-url"),
        ("200 OK", {"id-token": "opaque"}, "not a JWT"),
        ("200 OK", {"id-token": f"a\n{NEW}"}, "not a JWT"),
    ],
)
async def test_a_failed_refresh_names_the_field_and_the_reason(log_in, status, given, reason):
    with pytest.raises(BadConfiguration, match=f"config.(id-token.*)?{reason}"):
        await log_in(respond({}, status), given=given)
