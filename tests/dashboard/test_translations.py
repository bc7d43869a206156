"""The Japanese texts of findings fit the checks of `kajitori why`. A case without one is shown in English."""

import json
import re

from kajitori.why.check import all_checks
from tools.harness.cluster import ROOT

PARAMETER = re.compile(r"\{(\w+)\}")


def test_each_japanese_text_belongs_to_a_case_and_uses_only_its_parameters():
    cases = {f"{check.id}/{name}": text for check in all_checks() for name, text in check.cases.items()}
    japanese = json.loads((ROOT / "web/src/parts/findings.ja.json").read_text(encoding="utf-8"))
    assert japanese.keys() - cases.keys() == set()
    for name, (message, fix) in japanese.items():
        english = cases[name]
        assert set(PARAMETER.findall(message + fix)) <= set(PARAMETER.findall(english.message + english.fix)), name
        assert english.fix or not fix, name
