# Invariant: cronjob respects concurrency policy.
seed: 9300208
steps:
- {do: create, obj: {kind: CronJob, metadata: {name: a}, spec: {schedule: '* * * * *', concurrencyPolicy: Forbid,
      jobTemplate: {spec: {suspend: true, template: {spec: {restartPolicy: Never, containers: [{name: a, image: 'app:1'}]}}}}}}}
- {do: wait, seconds: 50}
- {do: delay_watch, kind: CronJob, seconds: 30}
- {do: wait, seconds: 10}
- {do: step_clock, seconds: 120}
- {do: wait, seconds: 30}
