name: A forecast against the HPA
duration: 1d
engine: formulas
nodes:
- {name: worker, count: 4, cpu: 16}
workload:
- service: web
  requests:
    trace: invocation_count.csv.gz
    columns: {time: period, count: count}
    where: {period: "1998-06-30*"}
    noise: 0.05
  cpuPerRequest: {exponential: 5ms}
  cpu: 500m
  replicas: 10
  readyAfter: 50s
  slo: 200ms
policies:
- {name: hpa-50, autoscaler: hpa-50.yaml}
- {name: hpa-80, autoscaler: hpa-80.yaml}
- {name: forecast, autoscaler: {use: "forecast.py:Forecast", every: 1m}}
seeds: 1-5
