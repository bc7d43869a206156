"""An nft before 1.1.2 crashes when it reads the set of a newer one, in whatever table."""

import pytest

from kajitori.network.errors import CommandFailed, NftCrashed
from kajitori.network.kernel.command import check_transaction, nft
from tests.support.programs import fake_programs

OLD_NFT = """
while read -r line; do
  case $line in *nonsense*) bad=1 ;; 'list table ip ours') limited=1 ;; esac
done
[ -n "$limited" ] || kill -SEGV $$
[ -z "$bad" ] || { echo syntax error >&2; exit 1; }
"""


@pytest.fixture
def calls(tmp_path):
    with fake_programs(tmp_path, {"nft": f"ulimit -c 0; {OLD_NFT}"}) as calls:
        yield calls


async def test_a_transaction_is_repeated_for_its_own_table_only(calls):
    await nft("add element ip ours ips { 10.0.0.1 }\n")
    assert calls() == ["nft -f -"] * 2


async def test_a_rejected_rule_keeps_its_own_error(calls):
    with pytest.raises(CommandFailed, match="syntax error"):
        await check_transaction("add rule ip ours c nonsense\n")


async def test_what_cannot_be_limited_names_the_cause_and_the_fix(calls):
    with pytest.raises(NftCrashed, match="upgrade nftables"):
        await nft("add table ip ours\ndelete table ip ours\n")
