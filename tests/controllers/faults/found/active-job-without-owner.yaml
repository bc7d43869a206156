# Invariant: fresh controllers change no CronJob.
seed: 9100397
steps:
- {do: create, obj: {kind: CronJob, metadata: {name: a}, spec: {schedule: '*/2 * * * *', jobTemplate: {spec: {template: {
            metadata: {labels: {app: a, kind: cronjob}}, spec: {containers: [{name: a, image: 'app:1'}], restartPolicy: Never}},
          completions: 3, completionMode: Indexed}}}}}
- {do: wait, seconds: 5}
- {do: patch, kind: CronJob, target: a, patch: {spec: {suspend: true}}}
- {do: wait, seconds: 200}
- {do: patch, kind: CronJob, target: a, patch: {spec: {suspend: false}}}
- {do: wait, seconds: 2}
- {do: patch, kind: Job, target: 3, patch: {metadata: {ownerReferences: null}}}
- {do: patch, kind: CronJob, target: a, patch: {spec: {suspend: true}}}
