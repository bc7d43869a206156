"""Code that deletes an API object gives its uid, so that an object recreated under the same name stays."""

import ast

from tests.support.sources import find_functions

BY_NAME = {
    "apiserver/bootstrap/server_registration.py:_leave": "the name is this server's own",
    "apiserver/pods/scheduler_relay.py": "names are never used again",
    "app/commands/joining/tokens.py": "the user gives the name",
    "explore/": "its cluster belongs to one run",
    "cluster/certificates/ca_transfer.py": "any Secret of this name has the keys",
    "cluster/nodes/deregistration.py": "a removed machine must not stay by registering again",
    "controllers/": "their own tests recreate objects",
    "lab/": "nobody else uses its cluster",
    "learn/course/classroom.py": "the namespaces are a lesson's own",
    "testing/": "the user gives the name",
}
NARROWING = {"delete": {"uid"}, "delete_collection": {"label_selector", "field_selector"}}


def is_unconditional(node):
    if not (isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr in NARROWING):
        return False
    is_of_api = ast.unparse(node.func.value).endswith(("client", "objects"))
    return is_of_api and NARROWING[node.func.attr].isdisjoint(keyword.arg for keyword in node.keywords)


def test_every_deletion_has_a_uid_or_a_selector():
    found = {name for name, function in find_functions(".delete") if any(map(is_unconditional, ast.walk(function)))}
    assert {name for name in found if not name.startswith(tuple(BY_NAME))} == set(), "pass `uid`, or extend BY_NAME"
    assert [path for path in BY_NAME if not any(name.startswith(path) for name in found)] == []
