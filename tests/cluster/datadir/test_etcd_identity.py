"""Which data of an external etcd a server accepts."""

import pytest

from kajitori.cluster.datadir.etcd_identity import Identity


@pytest.mark.parametrize(
    ("expected", "found", "problem"),
    [
        (Identity(), "", ""),
        (Identity(), "b", ""),
        (Identity("a"), "a", ""),
        (Identity("a"), "", "has no objects"),
        (Identity(reached=7), "", "has no objects"),
        (Identity("a", journal_uid="a"), "b", "another cluster"),
        (Identity("a", journal_uid="b"), "b", ""),
        (Identity("a", journal_uid="b"), "a", ""),
        (Identity("a", is_loss_accepted=True), "b", ""),
    ],
)
def test_only_data_that_this_server_has_served_is_accepted(expected, found, problem):
    described = expected.describe_problem(found)
    assert problem in described if problem else not described
