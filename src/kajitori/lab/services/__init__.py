"""Services in an experiment: their autoscalers, and what their users see.

`runner` creates each `service` and calls its `autoscaler`. It acts through `fast_deployments` (with `fast_hpa`) or
`api_deployments`, and reads a `meter`, whose totals the `recorder` turns into results. `agents`, `episodes` and
`gym_environment` are for reinforcement learning.
"""
