# Invariant: cronjob respects concurrency policy.
seed: 1
steps:
- {do: create, obj: {kind: CronJob, metadata: {name: a}, spec: {schedule: '@every 90s', concurrencyPolicy: Replace, jobTemplate: {spec: {template: {spec: {restartPolicy: Never, nodeSelector: {a: none}, containers: [{name: a, image: 'app:1'}]}}}}}}}
- {do: wait, seconds: 85}
- {do: delay_watch, kind: Job, seconds: 30}
- {do: wait, seconds: 8}
- {do: step_clock, seconds: 100000}
- {do: wait, seconds: 45}
