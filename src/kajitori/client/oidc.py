"""A kubeconfig's `auth-provider: oidc`: uses its ID token, and refreshes an expired one (RFC 6749, section 6)."""

import base64
import time
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote_plus, urlencode

import orjson

from kajitori.api.meta import Object
from kajitori.client.basic_auth import basic_authorization
from kajitori.client.credential_provider import Credential
from kajitori.client.fetch import ErrorStatus, Fetch, fetch_url_blocking
from kajitori.client.kubeconfig_editing import editing
from kajitori.configuration.section import Section, read_file
from kajitori.kit.errors import CommandError

EARLY_S = 10.0
"""A token is refreshed this long before it expires, as in client-go."""
TIMEOUT_S = 30.0
_ERRORS = (OSError, ValueError, LookupError, TypeError, AttributeError, CommandError)


def get_id_token(config: Section, user: str) -> Credential:
    """The user's ID token, which is refreshed first if it has expired.

    New tokens are saved in the kubeconfig, as kubectl does, because an issuer may accept a refresh token only once.
    Raises BadConfiguration.
    """
    if credential := _valid_token(config):
        return credential
    try:
        # Read the file again under its lock, so that two programs do not both use the refresh token.
        with editing(config.file, adds_credentials=False) as document:
            entries = {each.get("name"): each for each in document["users"]}
            stored = entries[user]["user"]["auth-provider"]["config"]
            config = replace(config, fields=stored)
            if not _valid_token(config):  # or another program has refreshed it
                stored.update(_refresh(config))
    except _ERRORS as error:
        raise config.error("id-token", f"has expired and cannot be refreshed ({error}): log in again") from error
    return _parse_token(config)


def _valid_token(config: Section) -> Credential | None:
    credential = _parse_token(config) if config.text("id-token") else None
    return credential if credential and time.time() < credential.expires_s else None


def _parse_token(config: Section) -> Credential:
    """Return the `id-token` with the expiry from its claims. Its signature is for the server to verify."""
    token = config.text("id-token").strip()
    try:
        if not token.isprintable():  # it is sent in a header
            raise ValueError("not a JWT")
        _, encoded_claims, _ = token.split(".")
        # A JWT omits the base64 padding. Python needs it, and ignores any excess.
        claims = orjson.loads(base64.urlsafe_b64decode(encoded_claims + "=="))
        return Credential(token, expires_s=claims["exp"] - EARLY_S)
    except _ERRORS:
        raise config.error("id-token", "is not a JWT with an expiry: log in again") from None


def _refresh(config: Section) -> dict[str, str]:
    """Exchange the refresh token at the issuer, and return the fields to store in the kubeconfig."""
    if not (refresh_token := config.text("refresh-token")):
        raise ValueError("there is no refresh-token")
    issuer = config.text("idp-issuer-url", required=True).rstrip("/")
    endpoint = _request(config, f"{issuer}/.well-known/openid-configuration", {}, {})["token_endpoint"]
    form = {"grant_type": "refresh_token", "refresh_token": refresh_token}
    client = {"client_id": config.text("client-id", required=True), "client_secret": config.text("client-secret")}
    login = basic_authorization(quote_plus(client["client_id"]), quote_plus(client["client_secret"]))
    try:
        tokens = _request(config, endpoint, form, {"Authorization": login})
    except ErrorStatus:  # some issuers take the client's secret only in the form
        tokens = _request(config, endpoint, form | {name: value for name, value in client.items() if value}, {})
    if not tokens.get("id_token"):
        raise ValueError("the issuer sent no id_token")
    return {"id-token": tokens["id_token"], "refresh-token": tokens.get("refresh_token") or refresh_token}


def _request(config: Section, url: str, form: dict[str, str], headers: dict[str, str]) -> Object:
    """Send a request to the OIDC issuer, and return its JSON response. With a `form` it is a POST, otherwise a GET."""
    file = config.text("idp-certificate-authority")
    cas = config.binary("idp-certificate-authority-data") or (read_file(Path(file)) if file else b"")
    if form:
        headers = headers | {"Content-Type": "application/x-www-form-urlencoded"}
    request = Fetch(url, headers, urlencode(form).encode(), cas, timeout_s=TIMEOUT_S)
    return dict(orjson.loads(fetch_url_blocking(request)))
