"""Notices are sent to owners once, and only when a problem lasts."""

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources.notices import GRACE_S, Notice, Notices

NOTICE = Notice(ObjectKey("shop", "a"), "BackendUnavailable", "Service shop/web does not exist")


def test_transient_problem_is_not_reported_and_a_lasting_one_is_reported_once() -> None:
    notices = Notices()
    assert notices.update([NOTICE], 0) == ([], GRACE_S)
    assert notices.update([], 1) == ([], None)
    assert notices.update([NOTICE], 2) == ([], GRACE_S)
    assert notices.update([NOTICE], 5) == ([NOTICE], None)
    assert notices.update([NOTICE], 100) == ([], None)
    notices.update([], 101)
    notices.update([NOTICE], 102)
    assert notices.update([NOTICE], 110) == ([NOTICE], None)
