# kajitori lab run examples/lab/packing-vs-spreading.yaml --out results
name: Bin packing against spreading
description: >-
  The default scheduler spreads pods over the emptiest nodes. Bin packing fills the fullest ones first, which keeps
  whole nodes free for large pods. Urgent pods preempt others, and two nodes fail for half an hour.

nodes:
- {name: worker, count: 30, cpu: 16, memory: 64Gi, zones: [a, b, c]}

workload:
- name: small
  tenant: small pods
  count: 2400
  every: {exponential: 6s}
  duration: {lognormal: {median: 10m, sigma: 0.6}, max: 1h}
  cpu: {choice: [1, 2, 4], weights: [3, 2, 1]}
  memory: {choice: [2Gi, 4Gi, 8Gi]}
- name: large
  tenant: large pods
  count: 80
  every: {exponential: 3m}
  duration: {uniform: [10m, 30m]}
  cpu: 14
  memory: 48Gi
- name: urgent
  tenant: urgent pods
  count: 40
  every: {exponential: 6m}
  duration: 5m
  cpu: 12
  memory: 16Gi
  priority: 1000

events:
- {at: 2h, fail: worker, count: 2, for: 30m}

policies:
- name: spreading
- name: bin-packing
  pluginConfig:
  - name: NodeResourcesFit
    args: {scoringStrategy: {type: MostAllocated}}
seeds: 1-5
