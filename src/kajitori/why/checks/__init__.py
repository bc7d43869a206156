"""One check in each module. A module is found by being here; `kajitori.why.check` describes its form."""
