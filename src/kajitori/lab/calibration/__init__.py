"""Finds the `cpuPerRequest` and `cpuPerWakeup` of each service from a light and a saturated run of a real application.

In both runs, a service's CPU time per request is its work plus its wake-ups times their cost. That gives two equations
for two unknowns. `kubectl top` does not count wake-ups, so a simulation of each run does.

`measurements` reads the runs, `replay` simulates them, `costs` solves the equations, and `documents` writes the costs
into the experiment. `procedure` repeats these steps, because the wake-ups in turn depend on the costs.
"""
