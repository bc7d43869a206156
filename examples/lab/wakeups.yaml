duration: 8m
window: {from: 2m}
nodes:
- {name: worker, count: 3, cpu: 4}
workload:
- service: shop
  requests: $rate
  cpuPerRequest: {exponential: 1100us}
  cpuPerWakeup: 1300us
  cpu: 200m
  calls: [db]
- {service: db, cpuPerRequest: 300us, cpu: 1}
policies:
- fixed
- name: hpa-50
  autoscaler:
    apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    spec:
      scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: shop}
      maxReplicas: 10
      metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]
sweep: {rate: [28, 150]}
report: {metrics: [pod_hours, latency_mean_ms, latency_p99_ms]}
