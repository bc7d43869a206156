# kajitori lab run examples/lab/waves.yaml --out results
name: Pods and nodes follow a wave
description: A load that rises and falls every hour, against two HPA targets, on nodes that are added and removed.
duration: 2h
engine: formulas

nodes:
- {name: worker, count: 2, cpu: 4, price: 0.2, watts: {idle: 60, busy: 180}}

workload:
- service: web
  requests: {sine: {min: 100, max: 1500, period: 1h}, noise: 0.1}
  cpu: 500m
  replicas: 3
  readyAfter: 30s

policies:
- {name: hpa-50, autoscaler: hpa-50.yaml, step: {use: nodeautoscaler, every: 30s}}
- {name: hpa-80, autoscaler: hpa-80.yaml, step: {use: nodeautoscaler, every: 30s}}
seeds: 1-5
