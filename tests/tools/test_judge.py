"""The judge's mistakes and grades."""

import copy

import pytest
import yaml

from tools.harness.cluster import ROOT
from tools.judge.mistakes import Mistake, draw_mistakes
from tools.judge.score import grade_findings

KIOSK = list(yaml.safe_load_all((ROOT / "tools/judge/kiosk.yaml").read_text()))
SERVICE = {"kind": "Service", "metadata": {"name": "orders"}}


def test_each_mistake_changes_one_object_and_the_sorts_take_turns():
    before = copy.deepcopy(KIOSK)
    mistakes = draw_mistakes(KIOSK, 1)
    assert len({each.sort for each in mistakes[:9]}) == 9
    for each in mistakes:
        (changed,) = (one for one in each.apply(KIOSK) if one not in before)
        assert each.new in str(changed)
    assert draw_mistakes(KIOSK, 1) == mistakes != draw_mistakes(KIOSK, 2)


def test_an_entry_keeps_its_name_and_port():
    fields = {each.field for each in draw_mistakes(KIOSK, 1, ["counter"]) if "Service/counter " in str(each)}
    assert fields == {"spec.selector.app", "spec.ports.0.targetPort"}


def finding(message, root="Deployment web", state="broken", check="some-check"):
    kind, name = root.split()
    about = {"message": message, "fix": "", "root": {"kind": kind, "name": name}, "evidence": ["Service orders"]}
    return about | {"state": state, "check": check, "unrecognized": False}


@pytest.mark.parametrize(
    ("findings", "grade"),
    [
        ([], "MISSED"),
        ([finding("it fails", "Service orders")], "named"),
        ([finding("Service shop/orders is wrong")], "named"),
        ([finding("it has the port 80")], "named"),
        ([finding("it has the port 8080 on 10.0.0.80")], "MISSED, WRONG CAUSE"),
        ([finding("it fails", "Service orders-db")], "MISSED, WRONG CAUSE"),
        ([finding("it fails", "Deployment orders")], "MISSED, WRONG CAUSE"),
        ([finding("a warning", "Service orders", "unknown", "unexplained")], "MISSED"),
        ([finding("it fails", state="unknown"), finding("port 80")], "MISSED"),
        ([finding("port 80"), finding("it fails")], "named, WRONG CAUSE"),
    ],
)
def test_grades(findings, grade):
    assert str(grade_findings(findings, Mistake("port", SERVICE, SERVICE, "port", "7000", "80"))) == grade
