"""Credentials are hidden, and the errors around them stay readable."""

import base64
import json
from types import SimpleNamespace

import pytest
import yaml

from kajitori.api.difference import difference
from kajitori.app.commands.history import Change
from kajitori.app.commands.why import ask_dump
from kajitori.kit.errors import CommandError
from kajitori.testing import report
from kajitori.why.manifests import explain_manifests
from kajitori.why.masking import Mask, decode_secret, find_credentials, hide_change, hide_credentials
from kajitori.why.objects import explain_object
from kajitori.why.questions import Question
from kajitori.why.scan import scan
from kajitori.why.traffic import follow_url
from kajitori.why.view import View
from tests.why.catalogue.manifests import app, behave, doc, service
from tests.why.snapshots import ask, pod
from tests.why.test_errors import LINES

HIDDEN = """\
cannot parse "postgres://shop:X@db:5432/shop"
redis://:X@cache
shop:X@tcp(db:3306)/shop
host=db password=X user=shop
Server=db;Pwd=X
DB_PASSWORD: X
{"apiKey": "X", "user": "shop"}
msg="{\\"client_secret\\":\\"X\\"}"
{'password': 'X'}
invalid percent-encoded token: "X"
ALTER ROLE shop PASSWORD 'X'
app --db-password X --verbose
mysql -h db -pX shop
redis-cli -h cache -a X ping
curl -u shop:X http://api
<password>X</password>
{"password" : "X"}
password:    X
password   = X
password=b'X'
dbPass=X
PGPASS=X
STRIPE_KEY=X
DB_PASSWORD_2=X
REDIS_AUTH=X
GET /maps?key=X
{"auth":"X"}
{"name":"DB_PASSWORD","value":"X"}
EnvVar{Name:DB_PASSWORD,Value:X,ValueFrom:nil}
Command '['app', '--password', 'X']' failed
{"Authorization": "X"}
JSESSIONID=X
jdbc:oracle:thin:shop/X@db:1521
sshpass -p X ssh db
docker login -u shop -p X
mongosh -u shop -p X
{'pw': 'X'}
a=b; session=X
>>> 'requirepass X'
proxy_set_header Api-Key "X";
user shop on ~* >X"""
KEPT = """\
failed to fetch anonymous token: unexpected status: 401
failed to get token: Get "https://registry.test/token": i/o timeout
open /var/run/secrets/kubernetes.io/serviceaccount/token: no such file
secret "database" not found
couldn't find key password in Secret default/database
invalid bearer token
error syncing key=default/web
TLS_KEY=/certs/tls.key
DB_PASSWORD_FILE=/run/db
bypass=cache
proxy_set_header Authorization $http_authorization;
proxy_set_header Authorization "Bearer $token";
add_header Set-Cookie "lang=en";
psql postgres://shop:$(PASSWORD)@db
pull https://registry.test:5000/web@sha256:12ab
automountServiceAccountToken: false"""


@pytest.mark.parametrize("line", HIDDEN.splitlines())
def test_a_credential_is_recognized_by_its_form(line):
    for value in ("Made/Up@Word%71", "madeup"):
        assert hide_credentials(line.replace("X", value)) == line.replace("X", "<redacted>")


def test_other_text_is_kept():
    lines = [*KEPT.splitlines(), *LINES.values()]
    assert list(map(hide_credentials, lines)) == lines


def test_a_known_value_is_hidden_also_if_it_is_cut_off():
    assert (
        Mask(["0123456789abcdefghij", "pine"]).hide("alpine pine 0123456789abcdefg") == "alpine <redacted> <redacted>"
    )


@pytest.mark.parametrize(
    "line", ["deploy:madeup71@registry.test/web:1", "{'authToken':madeup71}", "the password is madeup71"]
)
def test_a_generated_value_is_recognized_in_a_looser_form(line):
    assert hide_credentials(line) == line.replace("madeup71", "<redacted>")


def test_a_known_value_is_hidden_as_programs_transform_it():
    value = "Made'Up\\Wörd-0123456789"
    mask = Mask(decode_secret({"data": {"a": base64.b64encode(value.encode()).decode()}}))
    assert [mask.hide(each) for each in (repr(value)[1:-1], value.lower())] == ["<redacted>"] * 2
    assert mask.hide(f"x{value[:7]}...") == "x<redacted>..."
    assert all("<redacted>" in mask.hide(base64.b64encode(f"{'a' * n}:{value}".encode()).decode()) for n in range(3))


def test_a_password_that_was_taken_for_a_host_is_not_the_name_of_a_finding():
    web = pod("web", "env: [{name: DB_PASSWORD, value: Planted1}]", log="lookup planted1: no such host", exit_code=1)
    document = ask([web]).document()
    assert document["findings"] and "planted" not in json.dumps(document)


async def test_no_result_has_a_value_that_the_pod_knows(cluster):
    await cluster.apply(
        [
            doc("Secret", "db", "stringData: {URL: 'pg://shop:Planted%One@db', LICENCE: Planted two}"),
            doc("Secret", "file", "stringData: {a.ini: 'password = Planted3'}"),
            behave("runsFor: 1s, exitCode: 1, logs: 'error: bad Planted%One Planted%20two Planted3 Planted4 Planted5'"),
            app(
                "envFrom: [{secretRef: {name: db}}], env: [{name: API_KEY, value: Planted4}], "
                "command: [a, --token, Planted5]",
                "volumes: [{name: v, secret: {secretName: file}}]",
            ),
            service(),
        ]
    )
    await cluster.advance(25)
    for examine in (
        scan,
        lambda view: explain_object(view, "deploy", "web", "default"),
        lambda view: follow_url(view, "http://web/?token=Planted6", "default"),
    ):
        text = json.dumps((await examine(View(cluster.client, cluster.clock))).document())
        assert "error: bad <redacted>" in text and "Planted" not in text


@pytest.mark.parametrize(
    ("key", "text", "is_hidden"),
    [
        ("PASSPORT", "Planted12345", True),
        ("a.json", '{"stripe": "Planted12345"}', True),
        (".env", "A=1\nSTRIPE=Planted12345", True),
        (".env", "A=1\nDB_HOST=Planted12345", False),
        ("PGHOST", "Planted12345", False),
    ],
)
def test_a_value_within_a_secret_is_hidden_unless_it_is_an_address(key, text, is_hidden):
    mask = Mask(decode_secret({"data": {key: base64.b64encode(text.encode()).decode()}}))
    assert mask.finds_credential("bad Planted12345") == is_hidden


async def test_the_rejection_of_a_manifest_has_none_of_its_credentials(cluster):
    manifest = app("env: [{name: TOKEN, value: Planted1}], imagePullPolicy: Planted1")
    (found,) = await explain_manifests(cluster.client, [manifest], "default")
    assert "<redacted>" in found.causes[0].message and "Planted" not in json.dumps(found.document())


def test_an_error_of_the_command_is_masked(tmp_path):
    (tmp_path / "a.json").write_text(json.dumps(service()))
    with pytest.raises(CommandError, match="token=<redacted>"):
        ask_dump(tmp_path, Question(words=["token=Planted/web"]))


STRUCTURES = [
    "command: [redis-cli, -a, VALUE, ping]",
    "command: [redis-cli, -h, db, -a, 'my VALUE']",
    "command: [mysqladmin, ping, -uroot, -pVALUE]",
    "command: [curl, -u, 'admin:VALUE', db]",
    "command: [mongosh, -p, VALUE]",
    "args: [-token, VALUE]",
    "args: [--port, '1', '--password=my VALUE']",
    "annotations: {example.com/api-token: VALUE}",
    "data: {db.password: VALUE}",
    "env: [{name: DB_PASSWORD, value: VALUE}]",
]
ONLY_AS_STRUCTURES = [
    "{command: [redis-cli], args: [-a, VALUE]}",
    "{args: [--requirepass, VALUE], note: log in with VALUE}",
    "httpHeaders: [{name: Authorization, value: Basic VALUE}]",
    "credentials: [VALUE]",
]


@pytest.mark.parametrize("text", STRUCTURES)
@pytest.mark.parametrize("write", [json.dumps, repr, yaml.safe_dump, lambda each: json.dumps(json.dumps(each))])
def test_a_structure_is_also_masked_when_it_is_written_out(text, write):
    assert "Figtree" not in hide_credentials(write(yaml.safe_load(text.replace("VALUE", "Old7Figtree"))))


@pytest.mark.parametrize("text", STRUCTURES + ONLY_AS_STRUCTURES)
def test_a_changed_credential_shows_neither_in_the_history_nor_in_a_report(text):
    old, new = (
        {"metadata": {}, "spec": yaml.safe_load(text.replace("VALUE", each)), "image": each[:3]}
        for each in ("Old7Figtree", "New8Figtree")
    )
    entry = hide_change({"type": "updated", "before": old, "after": new, "changes": difference(old, new)})
    diff = report._diffs([Change(SimpleNamespace(kind="A", api_version="v1"), "a", old, new)])
    assert "Figtree" not in json.dumps([entry, diff])
    assert entry["changes"][-1] == {"path": "image", "old": "Old", "new": "New"} and "+image: New" in diff


def test_the_other_words_of_a_command_stay():
    words = ["redis-cli", "-p", "6379", "-a", "made-up", "ping"]
    assert (
        Mask().hide_in(words) == json.loads(hide_credentials(json.dumps(words))) == [*words[:4], "<redacted>", "ping"]
    )
    plain = {"command": ["ls", "-a", "/data"], "args": ["--token-file", "/run/t"], "automountServiceAccountToken": True}
    assert Mask().hide_in(plain) == plain


def test_a_certificate_is_no_credential_but_the_key_beside_it_is():
    def block(label, letter):
        return f"-----BEGIN {label}-----\n{letter * 64}\n-----END {label}-----\n"

    found = set(find_credentials({"data": {"bundle": block("CERTIFICATE", "Q") + block("PRIVATE KEY", "K")}}))
    assert "K" * 64 in found and "Q" * 64 not in found
