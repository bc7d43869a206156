"""`kajitori token` makes the line by which another machine joins, and lists or deletes the tokens in such lines.

The Secrets have kubeadm's form, so `kubeadm join` and `kubeadm token` work with them too.
"""

import secrets
import string
import time
from pathlib import Path

import click

from kajitori.api.core import SECRET
from kajitori.api.errors import NotFound
from kajitori.api.meta import Object
from kajitori.api.times import timestamp
from kajitori.app.commands.joining.cluster_contact import key_hashes
from kajitori.app.commands.joining.keys_transfer import VALID_S, collect, offer, seal
from kajitori.app.state.addresses import reached_at
from kajitori.app.state.layout import Layout
from kajitori.app.state.record import ClusterRecord, require_record
from kajitori.app.wiring.administrator import ask
from kajitori.cli.interface import CommandError
from kajitori.controllers.bootstrap_tokens import NAMESPACE, PREFIX, TYPE, expires_at_s, field_of, is_token

GROUP = "system:bootstrappers:kubeadm:default-node-token"
_LETTERS = string.ascii_lowercase + string.digits


def make_token(data_dir: Path, ttl_s: float, *, control_plane: bool = False) -> None:
    """Print the line for another machine."""
    layout = Layout(data_dir)
    record = _server_record(layout)
    token_id, token_secret = _random(6), _random(16)
    if control_plane:
        ttl_s = VALID_S
    secret = token_object(token_id, token_secret, time.time() + ttl_s if ttl_s else None)
    role, key = "", ""
    if control_plane:
        sealed = seal(collect(layout, record))
        ask(layout, lambda client: offer(client, secret, sealed.content))
        role, key = "--control-plane ", f" --key {sealed.key}"
    else:
        ask(layout, lambda client: client.create(SECRET, secret))
    authority = key_hashes((layout.pki / "ca.crt").read_bytes())[0]
    click.echo(f"kajitori join {role}{reached_at(record)} --token {token_id}.{token_secret} --ca {authority}{key}")


def list_tokens(data_dir: Path) -> None:
    """Print the id of each token and how long it is valid."""
    layout, now_s = Layout(data_dir), time.time()
    _server_record(layout)
    found = ask(layout, lambda client: client.list(SECRET, NAMESPACE, field_selector=f"type={TYPE}"))
    for secret in filter(is_token, found.items):
        end_s = expires_at_s(secret)
        left = "for ever" if end_s is None else f"until {timestamp(end_s)}" if end_s > now_s else "expired"
        click.echo(f"{field_of(secret, 'token-id')}  {left}  {field_of(secret, 'description')}".rstrip())


def delete_token(data_dir: Path, token: str) -> None:
    """`token` is an id, or a whole token."""
    layout, token_id = Layout(data_dir), token.partition(".")[0]
    _server_record(layout)
    try:
        ask(layout, lambda client: client.delete(SECRET, f"{PREFIX}{token_id}", NAMESPACE))
    except NotFound as error:
        raise CommandError(f"there is no token {token_id}: see `kajitori token list`") from error


def token_object(token_id: str, token_secret: str, end_s: float | None) -> Object:
    """The Secret of a token that lets nodes join until `end_s`, or for ever."""
    fields = {
        "token-id": token_id,
        "token-secret": token_secret,
        "usage-bootstrap-authentication": "true",
        "usage-bootstrap-signing": "true",
        "auth-extra-groups": GROUP,
        "description": "made by `kajitori token`",
    }
    if end_s is not None:
        fields["expiration"] = timestamp(end_s)
    return {"metadata": {"name": f"{PREFIX}{token_id}", "namespace": NAMESPACE}, "type": TYPE, "stringData": fields}


def _random(length: int) -> str:
    return "".join(secrets.choice(_LETTERS) for _ in range(length))


def _server_record(layout: Layout) -> ClusterRecord:
    record = require_record(layout)
    if not record.control_plane:
        raise CommandError("this machine is no server of its cluster: run `kajitori token` on one that is")
    if not record.nodes:
        raise CommandError(
            "no other machine reaches an API server without nodes: start it with `kajitori up --nodes 1`"
        )
    return record
