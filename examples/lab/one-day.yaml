# kajitori lab run examples/lab/one-day.yaml --out results [--mode full]
name: One day of 1,000 nodes and 100,000 pods
description: Measures the speed of the laboratory itself.

nodes:
- {name: worker, count: 1000, cpu: 16, memory: 64Gi, zones: [a, b, c]}

workload:
- count: 100000
  every: {exponential: 0.85s}
  duration: {lognormal: {median: 1h, sigma: 0.7}, max: 8h}
  cpu: {choice: [500m, 1, 2, 4, 8], weights: [2, 3, 3, 2, 1]}
  memory: {choice: [1Gi, 4Gi, 16Gi]}

duration: 1d
