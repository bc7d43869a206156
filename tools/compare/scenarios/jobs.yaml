# Jobs and CronJobs that are suspended, fail, are changed or late.
- scenario: a job is suspended while it works, changed, and goes on
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: job}
      spec:
        parallelism: 2
        completions: 4
        activeDeadlineSeconds: 600
        template:
          metadata: {labels: {does: work}}
          spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}
  - do: patch job job -p {"spec":{"suspend":true}}
  - do: patch job job -p {"spec":{"template":{"metadata":{"labels":{"does":"fail"}}}}}
  - do: patch job job -p {"spec":{"template":{"spec":{"containers":[{"name":"c","image":"job:2"}]}}}}
  - do: patch job job -p {"spec":{"completions":5}}
  - do: patch job job -p {"spec":{"template":{"metadata":{"labels":{"does":null}}}}}
  - do: patch job job -p {"spec":{"suspend":false}}
  - do: patch job job -p {"spec":{"suspend":true}}
  - do: describe job job
- scenario: pods of jobs fail in all ways
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: never}
      spec:
        backoffLimit: 0
        template:
          metadata: {labels: {does: fail}}
          spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: again}
      spec:
        backoffLimit: 1
        template:
          metadata: {labels: {does: fail}}
          spec: {restartPolicy: OnFailure, containers: [{name: c, image: "job:1"}]}
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: judged}
      spec:
        backoffLimit: 6
        podFailurePolicy:
          rules:
          - {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}
          - {action: FailJob, onExitCodes: {operator: In, values: [3, 4]}}
        template:
          metadata: {labels: {does: fail-with-3}}
          spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}
  - do: delete job never --cascade=orphan
  - do: wait --for=condition=complete job/judged --timeout=1s
  - do: wait --for=condition=Failed job/judged --timeout=1s
  - do: patch job judged -p {"spec":{"suspend":true}}
- scenario: each index of a job has its own chances
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: job}
      spec:
        completions: 4
        parallelism: 4
        completionMode: Indexed
        backoffLimitPerIndex: 0
        maxFailedIndexes: 2
        template:
          metadata: {labels: {does: work}}
          spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}
  - do: label pod -l batch.kubernetes.io/job-completion-index=1 does=fail --overwrite
  - do: label pod -l batch.kubernetes.io/job-completion-index=3 does=end --overwrite
  - do: delete pod -l batch.kubernetes.io/job-completion-index=2
  - do: patch job job -p {"spec":{"completions":3,"parallelism":3}}
  - do: label pod -l batch.kubernetes.io/job-completion-index=2 does=fail --overwrite
  - do: label pod -l batch.kubernetes.io/job-completion-index=0 does=end --overwrite
- scenario: a job is done when enough of it is
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: job}
      spec:
        completions: 5
        parallelism: 5
        completionMode: Indexed
        successPolicy: {rules: [{succeededIndexes: "0,2-4", succeededCount: 2}]}
        template:
          metadata: {labels: {does: work}}
          spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}
  - do: label pod -l batch.kubernetes.io/job-completion-index=1 does=end --overwrite
  - do: label pod -l batch.kubernetes.io/job-completion-index=3 does=end --overwrite
  - do: label pod -l batch.kubernetes.io/job-completion-index=4 does=end --overwrite
  - do: delete job job --cascade=background
- scenario: a job's pods are deleted, evicted and taken away
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: job}
      spec:
        completions: 3
        parallelism: 3
        completionMode: Indexed
        backoffLimit: 1
        podReplacementPolicy: Failed
        template:
          metadata: {labels: {does: work}}
          spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}
  - do: delete pod -l batch.kubernetes.io/job-completion-index=0
  - do: patch pod -l batch.kubernetes.io/job-completion-index=1 --type=merge -p {"metadata":{"ownerReferences":null}}
  - do: label pod -l batch.kubernetes.io/job-completion-index=2 job-name=other batch.kubernetes.io/job-name=other --overwrite
  - do: scale job job --replicas=1
  - do: patch job job -p {"spec":{"parallelism":1}}
  - do: delete job job
- scenario: jobs as people type them
  steps:
  - do: create job hello --image=busybox -- echo hello
  - do: create job hello --image=busybox
  - do: create job from --from=cronjob/none
  - do: create cronjob tick --image=busybox --schedule="0 0 31 12 *" -- date
  - do: create cronjob tock --image=busybox --schedule="every day"
  - do: create job now --from=cronjob/tick
  - do: create job again --from=job/hello
  - do: wait --for=condition=complete --all job --timeout=2s
  - do: patch cronjob tick -p {"spec":{"timeZone":"Mars/Base"}}
  - do: patch cronjob tick -p '{"spec":{"schedule":"TZ=UTC 0 0 1 1 *"}}'
  - do: patch cronjob tick -p {"spec":{"timeZone":"Europe/Berlin","schedule":"@yearly"}}
  - do: get cronjobs,jobs -o wide
  - do: delete job --all
- scenario: a cron job that has missed its times
  steps:
  - do: create -f -
    with: &missed
      apiVersion: batch/v1
      kind: CronJob
      metadata: {name: late}
      spec:
        schedule: "0 * * * *"
        suspend: true
        startingDeadlineSeconds: 7200
        concurrencyPolicy: Forbid
        jobTemplate:
          spec:
            template:
              metadata: {labels: {does: work}}
              spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}
  - do: patch cronjob late --subresource=status -p {"status":{"lastScheduleTime":"2026-12-23T00:00:00Z"}}
  - do: patch cronjob late -p {"spec":{"suspend":false}}
  - do: patch cronjob late --subresource=status -p {"status":{"lastScheduleTime":"2026-12-23T00:00:00Z"}}
  - do: patch cronjob late -p {"spec":{"concurrencyPolicy":"Replace"}}
  - do: patch cronjob late --subresource=status -p {"status":{"lastScheduleTime":"2026-12-23T00:00:00Z"}}
  - do: patch cronjob late -p {"spec":{"concurrencyPolicy":"Allow","jobTemplate":{"metadata":{"labels":{"a":"b"}}}}}
  - do: patch cronjob late --subresource=status -p {"status":{"lastScheduleTime":"2026-12-23T00:00:00Z"}}
  - do: delete job --all
  - do: delete cronjob late --cascade=orphan
- scenario: a cron job that has missed too many times
  steps:
  - {do: create -f -, with: *missed}
  - do: patch cronjob late --subresource=status -p {"status":{"lastScheduleTime":"2026-12-20T00:00:00Z"}}
  - do: patch cronjob late -p '{"spec":{"startingDeadlineSeconds":null,"schedule":"*/20 * * * *","suspend":false}}'
  - do: patch cronjob late -p {"spec":{"failedJobsHistoryLimit":0,"successfulJobsHistoryLimit":0}}
  - do: label pod --all does=fail --overwrite
  - do: patch cronjob late -p {"spec":{"startingDeadlineSeconds":1}}
  - do: patch cronjob late --subresource=status -p {"status":{"lastScheduleTime":"2026-12-20T00:00:00Z"}}
- scenario: jobs that others manage, and jobs with pods of their own
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: managed}
      spec:
        managedBy: example.com/queue
        template: {spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}}
  - do: patch job managed -p {"spec":{"managedBy":null}}
  - do: run taken --image=job:1 --restart=Never --labels=mine=yes,does=work
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: takes}
      spec:
        manualSelector: true
        selector: {matchLabels: {mine: "yes"}}
        template:
          metadata: {labels: {mine: "yes", does: work}}
          spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}
  - do: label pod taken does=end --overwrite
  - do: patch job takes -p {"spec":{"ttlSecondsAfterFinished":0}}
