"""The filtering stage, which finds the feasible nodes, and preemption when there is none."""
