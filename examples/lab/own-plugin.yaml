# kajitori lab run examples/lab/own-plugin.yaml --out results
name: A plugin of your own against the default
description: >-
  Small and large jobs share twenty nodes. The plugin in tightest_fit.py puts each pod where it leaves the least CPU free.

nodes:
- {name: worker, count: 20, cpu: 16, memory: 64Gi}

workload:
- count: 2000
  every: {exponential: 8s}
  duration: {exponential: 10m}
  cpu: {choice: [1, 2, 4, 12], weights: [8, 6, 4, 2]}
  memory: 2Gi

policies:
- default
- {name: tightest-fit, score: "tightest_fit.py:TightestFit"}
seeds: 1-5
