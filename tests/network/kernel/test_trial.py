"""The rejected parts of a table are found in few trials."""

import asyncio
import os
from collections.abc import Mapping

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.family import IPV4
from kajitori.network.kernel.tables.kernel_table import KernelTable
from kajitori.network.kernel.tables.ruleset import Ruleset, difference
from kajitori.network.kernel.tables.trial import find_rejected_rules, reason_of, without_claimed
from kajitori.network.proxy.observed import form_of
from kajitori.network.proxy.table import TableConfig


class Tool:
    """Reports lines as `nft` does: those with the word `untranslatable` before all others, and only ten of them."""

    def __init__(self, names_lines: bool = True) -> None:
        self.questions = 0
        self._names_lines = names_lines

    async def ask(self, text: str) -> str:
        self.questions += 1
        lines = list(enumerate(text.splitlines(), start=1))
        bad = [item for item in lines if "untranslatable" in item[1]][:10]
        bad = bad or [item for item in lines if "refused" in item[1]]
        if not self._names_lines:
            return "netlink: no buffer space" if bad else ""
        return "".join(f"/dev/stdin:{number}:1-3: Error: no\n{line}\n^^^\n" for number, line in bad)


def find(rules: Mapping[int, str], tool: Tool) -> dict[int, str]:
    parts = {number: Ruleset({f"c{number}": (rule,)}) for number, rule in rules.items()}
    write = lambda part: difference("t", Ruleset(), part)  # noqa: E731
    return asyncio.run(find_rejected_rules(parts, "add table ip t\n", write, tool.ask))


@pytest.mark.parametrize("names_lines", [True, False])
@pytest.mark.parametrize("bad", [[], [0], [7, 400, 999], range(0, 1000, 9)], ids=len)
def test_rejected_rulesets_are_identified_for_any_error(bad: list[int], names_lines: bool) -> None:
    words = ("untranslatable", "refused")
    rules = {number: words[number % 2] if number in bad else "accept" for number in range(1000)}
    assert find(rules, Tool(names_lines)).keys() == set(bad)


def test_thousand_rejected_rulesets_need_few_nft_calls() -> None:
    for rule, most in (("refused", 10), ("untranslatable", 100)):
        tool = Tool()
        assert len(find({number: f"{rule} {number}" for number in range(1000)}, tool)) == 1000
        assert tool.questions <= most


def test_equal_rules_share_their_verdict() -> None:
    tool, parts = Tool(), {number: Ruleset({"c": ("untranslatable",)}) for number in range(1000)}
    found = find_rejected_rules(parts, "", lambda part: difference("t", Ruleset(), part), tool.ask)
    assert len(asyncio.run(found)) == 1000
    assert tool.questions == 1


def test_duplicate_map_key_belongs_to_the_first_ruleset() -> None:
    parts = {"a": Ruleset(maps={"m": {"x": "drop"}}), "b": Ruleset(maps={"m": {"x": "accept", "y": "accept"}})}
    assert without_claimed(parts)["b"].maps == {"m": {"y": "accept"}}


def test_error_reason_quotes_the_offending_token() -> None:
    text = "add table ip t\nadd rule ip t c meta l4proto foo accept\n"
    errors = "/dev/stdin:2:30-32: Error: Could not resolve protocol name\nadd rule ..."
    assert reason_of(errors, text) == "Could not resolve protocol name: foo"
    assert reason_of("\nnetlink: no buffer space\n", text) == "netlink: no buffer space"
    assert reason_of("", text) == ""


@pytest.mark.needs("nft")
@pytest.mark.skipif(os.geteuid() != 0, reason="asks the kernel")
def test_real_nft_names_the_rejected_rule() -> None:
    table = KernelTable(form_of(TableConfig(family=IPV4)), VirtualClock())
    rules = {"fine": "accept", "unknown": "meta l4proto foo accept", "lost": "goto nowhere"}
    found = asyncio.run(table.rejected({name: Ruleset({name: (rule,)}) for name, rule in rules.items()}))
    assert found == {"unknown": "Could not resolve protocol name: foo"} | {
        "lost": "Could not process rule: No such file or directory: nowhere"
    }
