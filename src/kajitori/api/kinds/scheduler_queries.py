"""How `kajitori why` reaches the scheduler through an API server. The kinds are served, but not listed in discovery.

A user creates an Explanation. The server checks the user's permissions and sends a Query to the scheduler, which
watches queries and creates an Answer. The server returns it as the response to the user's request.

A Query's spec names the `user`, and `expires` when the server stops waiting (seconds since the epoch). An Answer's
status is the explanation, or an `error`; with `retryAfterSeconds`, the scheduler had no time left for that user.
"""

from kajitori.api.resource import Resource

GROUP, VERSION = "why.kajitori.io", "v1"
EXPLANATION = Resource(group=GROUP, version=VERSION, kind="Explanation", plural="explanations")
QUERY = Resource(group=GROUP, version=VERSION, kind="Query", plural="queries", namespaced=False)
RESPONSE = Resource(group=GROUP, version=VERSION, kind="Answer", plural="answers", namespaced=False)

TRIAL_PODS_MAX = 5000
"""The most pods that one trial places."""
TRIAL_WORKLOADS_MAX = 100
