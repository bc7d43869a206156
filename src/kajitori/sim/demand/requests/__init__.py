"""The engine of single requests: a discrete-event simulation.

Its core knows nothing of Kubernetes. Read it in this order:

1. `events` is the clock, which jumps from one event to the next.
2. `settings` is what an experiment states about operations, calls and limits.
3. `serving` is the life of a request in a pod: it queues, computes, waits, makes its calls and ends.
   `waking` adds the cost of waking up an idle pod.
4. `calling` is the caller's side, with timeouts and retries.
5. `balancing` and `mesh` have the rules that choose a pod, and `dispatching` gives each rule what its callers know.
6. `cpu` decides how long the computing takes, under a quota and on a shared node.
7. `clients` sends the requests from outside, and `tallies` counts them.

`wiring` builds services from the settings, and `engine` connects them to the pods and nodes of the model.
"""
