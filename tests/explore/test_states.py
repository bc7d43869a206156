"""The comparison of final objects."""

import base64
import time
import uuid

import pytest

from kajitori.explore.verdict.keys import IgnoreRule
from kajitori.explore.verdict.secret_values import hide_secret_values
from kajitori.explore.verdict.states import ExpectedState


def make(name="a", kind="ConfigMap", metadata=None, **data):
    metadata = {"name": name, "namespace": "default", "uid": str(uuid.uuid4()), **(metadata or {})}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, "data": data}


class Expected:
    """Two runs without faults. It returns the differences as text."""

    def __init__(self, first, second, ignore=()):
        self._state = ExpectedState([first, second], ignore)

    def compare(self, objects):
        return list(map(str, self._state.compare(objects)))


def secret(password):
    return make(kind="Secret", password=base64.b64encode(password.encode()).decode())


def test_varying_field_may_have_any_value_but_must_exist():
    expected = Expected([make(salt="1", size="1")], [make(salt="2", size="1")])
    assert expected.compare([make(salt="3", size="1")]) == []
    assert expected.compare([make(size="2")]) == [
        'changed: ConfigMap default/a: data.salt is absent, expected "1"',
        'changed: ConfigMap default/a: data.size is "2", expected "1"',
    ]


def pod(address):
    return make("db", "Pod") | {"status": {"podIPs": [{"ip": address}]}}


def service(address):
    return make("db", "Service") | {"spec": {"clusterIPs": [address]}}


@pytest.mark.parametrize("owner", [pod, service])
@pytest.mark.parametrize(
    ("copy", "is_current"), [("10.0.0.3", True), ("10.0.0.2", False), ("10.0.0.30", False), ("110.0.0.3", False)]
)
def test_copy_of_an_address_has_to_follow_its_owner(owner, copy, is_current):
    expected = Expected(*([owner("10.0.0.2"), make(url="http://10.0.0.2:80")] for _ in range(2)))
    kind = owner("")["kind"]
    difference = f'data.url is "http://{copy}:80", expected "http://<address of {kind} default/db>:80"'
    problems = expected.compare([owner("10.0.0.3"), make(url=f"http://{copy}:80")])
    assert problems == ([] if is_current else [f"changed: ConfigMap default/a: {difference}"])


@pytest.mark.parametrize(
    "random",
    [
        lambda text: make(text),
        lambda text: make(f"web-{text}", metadata={"generateName": "web-"}),
        lambda text: make(metadata={"namespace": text}),
        lambda text: make(text, **{text: "1"}),
    ],
    ids=["name", "generated name", "namespace", "key"],
)
def test_objects_with_random_parts_are_counted(random):
    expected = Expected([random("bbbbb")], [random("ccccc")])
    assert expected.compare([random("ddddd")]) == []
    assert expected.compare([])[0].startswith("missing: ")
    assert expected.compare([random("ddddd"), random("fffff")])[0].endswith("(2 instead of 1)")


@pytest.mark.parametrize(
    ("rule", "left"),
    [("configmap", 0), ("ConfigMap/b", 1), ("*:data", 1), ("*/a:data.s*", 1), ("*:*", 1), ("*:data.s", 2), ("Pod", 2)],
)
def test_ignore_rule_hides_only_what_it_names(rule, left):
    expected = Expected([make(size="1")], [make(size="1")], [IgnoreRule(rule)])
    assert len(expected.compare([make(size="2"), make("b")])) == left


def test_objects_with_random_names_are_compared_with_the_most_similar_ones():
    expected = Expected(*([make(f"{run}1", role="worker"), make(f"{run}2", role="leader")] for run in "ab"))
    assert expected.compare([make("c2", role="leader")]) == ["missing: ConfigMap default/* (1 instead of 2)"]


def test_long_values_are_shown_where_they_differ():
    before = [make(text="x" * 1000 + "old")]
    (line,) = Expected(before, before).compare([make(text="x" * 1000 + "new")])
    assert "xnew" in line and "xold" in line and len(line) < 500


def test_secret_that_has_lost_all_its_data_names_the_keys():
    empty = {name: value for name, value in secret("").items() if name != "data"}
    assert Expected([secret("first one")], [secret("first one")]).compare([empty]) == [
        'changed: Secret default/a: data.password is absent, expected "<redacted>"'
    ]


def test_values_of_secrets_and_their_copies_are_redacted():
    before, after = ([secret(text), make(url=f"db://me:{text}@db")] for text in ("first one", "second one"))
    assert Expected(before, before).compare(after) == [
        'changed: ConfigMap default/a: data.url is "db://me:<redacted>@db", expected "db://me:<redacted>@db"',
        'changed: Secret default/a: data.password is "<redacted, changed>", expected "<redacted>"',
    ]


@pytest.mark.parametrize("copy", ["{}", "db://me:{}@db"])
@pytest.mark.parametrize("generate", [lambda n: f"password{n}", lambda n: str(uuid.UUID(int=n))])
def test_random_value_must_agree_with_its_copy(copy, generate):
    def state(source, copied):
        return [secret(generate(source)), make(url=copy.format(generate(copied)))]

    expected = Expected(state(1, 1), state(2, 2))
    assert expected.compare(state(3, 3)) == []
    assert expected.compare(state(3, 4)) == [
        "mismatch: ConfigMap default/a: data.url no longer agrees with Secret default/a: data.password"
    ]
    assert Expected(state(1, 1), state(2, 5)).compare(state(3, 4)) == []
    assert Expected(state(1, 1), state(2, 2), [IgnoreRule("*:data.url")]).compare(state(3, 4)) == []


def compare_values(old, new):
    before, after = ([make(metadata={"creationTimestamp": "2027-01-15T08:00:00Z"}, at=each)] for each in (old, new))
    return Expected(before, before).compare(after)


@pytest.mark.parametrize(
    "form",
    [
        *(
            "%Y-%m-%dT%H:%M:%S.5+09:00",
            "%Y-%m-%d %H:%M:%S.5 +0000 UTC m=+0.%S",
            "%Y/%m/%d %H:%M",
            "backup-%Y%m%d%H%M%S",
        ),
        *("%a, %d %b %Y %H:%M:%S GMT", "%a %b %d %H:%M:%S UTC %Y", "%d.%m.%Y %H:%M", "%Y-%m-%dT%H-%M-%S"),
    ],
)
def test_formatted_time_is_no_difference(form):
    assert not compare_values(*(time.strftime(form, time.gmtime(at)) for at in (1_800_000_000, 1_800_090_061)))


@pytest.mark.parametrize("scale", [1, 1.0, 10**3, 10**6, 10**9])
@pytest.mark.parametrize("form", [lambda number: number, "at {}".format])
def test_unix_time_is_no_difference(scale, form):
    assert not compare_values(form(1_800_000_000 * scale), form(1_800_000_007 * scale))


@pytest.mark.parametrize(("old", "new"), [(2**30, 2**31), ("10.0.0.1:80", "10.0.0.1:81"), (1_800_000_000, 0)])
def test_other_numbers_are_compared(old, new):
    assert compare_values(old, new)


@pytest.mark.parametrize(
    ("name", "status", "differences"), [("Progressing", "False", 0), ("Progressing", "True", 1), ("Ready", "False", 1)]
)
def test_only_the_condition_of_a_finished_transition_may_be_absent(name, status, differences):
    before = [make() | {"status": {"conditions": [{"type": name, "status": status}]}}]
    assert len(Expected(before, before).compare([make() | {"status": {"conditions": []}}])) == differences


def items(*names, **fields):
    return [{"name": name, **fields} for name in names]


def crd(**schema_of_steps):
    schema = {"properties": {"spec": {"properties": {"steps": schema_of_steps}}}}
    versions = [{"name": "v1", "schema": {"openAPIV3Schema": schema}}]
    spec = {"group": "example.com", "names": {"kind": "Pipeline"}, "versions": versions}
    return make(kind="CustomResourceDefinition") | {"spec": spec}


@pytest.mark.parametrize(
    ("field", "value", "has_order"),
    [
        ("ports", items("web", "admin"), False),
        ("env", items("A", "B", value="1"), False),
        ("volumeMounts", [{"name": "data", "mountPath": path} for path in ("/a", "/b")], False),
        ("env", items("A", "B", value="$(A)"), True),
        ("initContainers", items("restore", "migrate"), True),
        ("args", ["--from", "a"], True),
        ("paths", [{"path": "/a"}, {"path": "/"}], True),
    ],
)
def test_order_of_a_list_counts_only_where_it_has_a_meaning(field, value, has_order):
    before, after = ([make() | {"spec": {field: each}}] for each in (value, value[::-1]))
    assert bool(Expected(before, before).compare(after)) is has_order


@pytest.mark.parametrize(
    ("part", "list_type", "has_order"), [("spec", "atomic", True), ("spec", "map", False), ("status", "atomic", False)]
)
def test_schema_says_whether_a_list_of_a_custom_resource_is_ordered(part, list_type, has_order):
    def state(*steps):
        pipeline = make(kind="Pipeline") | {"apiVersion": "example.com/v1", part: {"steps": items(*steps)}}
        return [crd(**{"x-kubernetes-list-type": list_type}), pipeline]

    before = state("build", "deploy")
    assert bool(Expected(before, before).compare(state("deploy", "build"))) is has_order


def test_changed_item_of_a_reordered_list_is_named_by_its_key():
    before = [make() | {"spec": {"ports": items("web", "admin", port=80)}}]
    after = [make() | {"spec": {"ports": items("admin", port=80) + items("web", port=81)}}]
    assert Expected(before, before).compare(after) == [
        "changed: ConfigMap default/a: spec.ports[name=web].port is 81, expected 80"
    ]


def test_secret_value_stays_only_as_a_part_of_a_public_name():
    objects = [secret("rabbitmq"), make(kind="RabbitmqCluster")]
    text = hide_secret_values("rabbitmqcluster_controller.go: login -prabbitmq", objects)
    assert text == "rabbitmqcluster_controller.go: login -p<redacted>"


def test_secret_value_stays_in_the_name_of_an_object():
    objects = [secret("rabbitmq"), {"apiVersion": "rabbitmq.com/v1", "kind": "Q", "metadata": {"name": "rabbitmq-0"}}]
    text = hide_secret_values("rabbitmq-0 of rabbitmq.com has the password rabbitmq", objects)
    assert text == "rabbitmq-0 of rabbitmq.com has the password <redacted>"
