# Each story is told in a namespace of its own; `NAMESPACE` in a step stands for it. A step is what kubectl is called with; its
# `with` goes to standard input. A picture is taken after each step, when nothing has changed for a while; `quiet_s` says how
# long that is, and with 0 the next step follows at once. The label `does` says how a pod behaves (`pods.rules`). A story that
# changes nodes or fills them is told `alone`.
- scenario: a rollout, stopped by a bad image and undone
  steps:
  - do: apply -f -
    with: &web
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        replicas: 5
        progressDeadlineSeconds: 2
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}}
          spec:
            terminationGracePeriodSeconds: 0
            containers: [{name: c, image: "web:1"}]
  - do: set image deployment/web c=web:2
  - do: patch deployment web -p {"spec":{"template":{"spec":{"nodeSelector":{"no":"such"}}}}}
  - do: rollout undo deployment/web
  - do: rollout pause deployment/web
  - do: set env deployment/web A=1
  - do: scale deployment/web --replicas=8
  - do: rollout resume deployment/web
  - do: delete deployment web
- scenario: a deployment lets go of its pods, and has them again
  steps:
  - {do: apply -f -, with: *web}
  - do: delete deployment web --cascade=orphan
  - {do: apply -f -, with: *web}
  - do: label pods -l app=web app=other --overwrite
  - do: delete rs -l app=web --cascade=orphan
- scenario: a stateful set lets go of its pods, and has them again
  steps:
  - do: apply -f -
    with: &db
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: db}
      spec:
        replicas: 3
        serviceName: db
        selector: {matchLabels: {app: db}}
        template:
          metadata: {labels: {app: db}}
          spec:
            terminationGracePeriodSeconds: 0
            containers: [{name: c, image: "db:1"}]
  - do: delete statefulset db --cascade=orphan
  - {do: apply -f -, with: *db}
  - do: set image statefulset/db c=db:2
  - do: rollout undo statefulset/db
  - do: scale statefulset/db --replicas=1
  - do: delete statefulset db
- scenario: a stateful set with a partition and a pod that is never ready
  steps:
  - do: apply -f -
    with:
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: db}
      spec:
        replicas: 4
        podManagementPolicy: Parallel
        updateStrategy: {rollingUpdate: {partition: 2}}
        selector: {matchLabels: {app: db}}
        template:
          metadata: {labels: {app: db}}
          spec:
            terminationGracePeriodSeconds: 0
            readinessGates: [{conditionType: example.com/in}]
            containers: [{name: c, image: "db:1"}]
  - do: set image statefulset/db c=db:2
  - do: patch statefulset db -p {"spec":{"updateStrategy":{"rollingUpdate":{"partition":0}}}}
  - do: patch pod db-3 --subresource=status -p {"status":{"conditions":[{"type":"example.com/in","status":"True"}]}}
- scenario: a daemon set on some nodes
  steps:
  - do: apply -f -
    with: &agent
      apiVersion: apps/v1
      kind: DaemonSet
      metadata: {name: agent}
      spec:
        selector: {matchLabels: {app: agent}}
        template:
          metadata: {labels: {app: agent}}
          spec:
            terminationGracePeriodSeconds: 0
            containers: [{name: c, image: "agent:1"}]
  - do: set image daemonset/agent c=agent:2
  - do: delete daemonset agent --cascade=orphan
  - {do: apply -f -, with: *agent}
  - do: patch daemonset agent -p {"spec":{"template":{"spec":{"nodeSelector":{"no":"such"}}}}}
- scenario: jobs that succeed, fail, wait and count
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: good}
      spec:
        completions: 5
        parallelism: 2
        template: {spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}}
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: counted}
      spec:
        completions: 3
        parallelism: 3
        completionMode: Indexed
        template: {spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}}
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: late}
      spec:
        activeDeadlineSeconds: 2
        parallelism: 2
        template: {spec: {restartPolicy: Never, nodeSelector: {no: such}, containers: [{name: c, image: "job:1"}]}}
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: waits}
      spec:
        suspend: true
        template: {spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}}
  - do: patch job waits -p {"spec":{"suspend":false}}
  - do: delete job good --cascade=orphan
  - do: delete pods --all
- scenario: pods leave a job that waits for them
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: job}
      spec:
        completions: 3
        parallelism: 3
        backoffLimit: 1
        template:
          spec:
            restartPolicy: Never
            terminationGracePeriodSeconds: 0
            nodeSelector: {no: such}
            containers: [{name: c, image: "job:1"}]
  - do: label pods --all batch.kubernetes.io/controller-uid- controller-uid- batch.kubernetes.io/job-name- job-name-
  - do: delete job job --cascade=orphan
  - do: delete pods --all
- scenario: pods of a job fail until it does
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: job}
      spec:
        completions: 2
        parallelism: 2
        backoffLimit: 0
        completionMode: Indexed
        template:
          spec:
            restartPolicy: Never
            terminationGracePeriodSeconds: 0
            nodeSelector: {no: such}
            containers: [{name: c, image: "job:1"}]
  - do: >-
      patch pod -l batch.kubernetes.io/job-completion-index=0 --subresource=status -p
      {"status":{"phase":"Failed","reason":"Evicted","containerStatuses":[]}}
- scenario: a cron job is made to run by hand, and rests
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: CronJob
      metadata: {name: nightly}
      spec:
        schedule: "0 3 31 12 *"
        jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}}}}
  - do: create job --from=cronjob/nightly now
  - do: patch cronjob nightly -p {"spec":{"suspend":true}}
  - do: delete cronjob nightly
- scenario: a budget beside pods of several owners
  steps:
  - {do: apply -f -, with: *web}
  - do: create -f -
    with:
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: {name: web}
      spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}
  - do: run debug --image=debug:1 --labels=app=web
  - do: delete pod debug --grace-period=0 --force
  - do: scale deployment/web --replicas=0
- scenario: services see pods come, fall ill and go
  steps:
  - {do: apply -f -, with: *web}
  - do: expose deployment web --port=80 --target-port=8080
  - do: create -f -
    with:
      apiVersion: v1
      kind: Service
      metadata: {name: early}
      spec:
        clusterIP: None
        publishNotReadyAddresses: true
        selector: {app: gated}
        ports: [{name: http, port: 80, targetPort: web}]
  - do: create -f -
    with:
      apiVersion: v1
      kind: Pod
      metadata: {name: gated, labels: {app: gated}}
      spec:
        hostname: first
        subdomain: early
        terminationGracePeriodSeconds: 0
        readinessGates: [{conditionType: example.com/in}]
        containers: [{name: c, image: "web:1", ports: [{name: web, containerPort: 8080}]}]
  - do: scale deployment/web --replicas=0
  - do: delete service web
  - do: create service externalname far --external-name=example.com
- scenario: endpoints written by hand are mirrored
  steps:
  - do: create -f -
    with:
      apiVersion: v1
      kind: Service
      metadata: {name: hand}
      spec: {ports: [{port: 80}]}
  - do: create -f -
    with:
      apiVersion: v1
      kind: Endpoints
      metadata: {name: hand, labels: {a: b}}
      subsets: [{addresses: [{ip: 203.0.113.7}], ports: [{port: 8080}]}]
  - do: delete endpoints hand
- scenario: a quota that is used up
  steps:
  - do: create quota small --hard=pods=3,requests.cpu=1,count/secrets=1
  - do: create -f -
    with:
      apiVersion: v1
      kind: LimitRange
      metadata: {name: small}
      spec: {limits: [{type: Container, defaultRequest: {cpu: 250m}, max: {cpu: 500m}}]}
  - {do: apply -f -, with: *web}
  - do: scale deployment/web --replicas=2
  - do: create secret generic a
  - do: create secret generic b
- scenario: an autoscaler without metrics
  steps:
  - {do: apply -f -, with: *web}
  - {do: autoscale deployment web --min=2 --max=4 --cpu=50%, quiet_s: 16}
  - {do: scale deployment/web --replicas=9, quiet_s: 16}
- scenario: claims that wait
  steps:
  - do: create -f -
    with:
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: none}
      spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - do: create -f -
    with:
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: unknown}
      spec: {storageClassName: unknown, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - do: run needs --image=web:1 --overrides={"spec":{"volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"none"}}]}}
  - do: delete pvc none --wait=false
  - do: delete pod needs --grace-period=0 --force
- scenario: replicas without a deployment
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: ReplicaSet
      metadata: {name: rs}
      spec:
        replicas: 3
        selector: {matchLabels: {app: rs}}
        template:
          metadata: {labels: {app: rs}}
          spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: "web:1"}]}
  - do: run orphan --image=web:1 --labels=app=rs
  - do: delete pod orphan --grace-period=0 --force
  - do: scale rs rs --replicas=1
  - do: create -f -
    with:
      apiVersion: v1
      kind: ReplicationController
      metadata: {name: rc}
      spec:
        replicas: 2
        template:
          metadata: {labels: {app: rc}}
          spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: "web:1"}]}
  - do: delete rc rc
- scenario: owners go first, in front or last
  steps:
  - do: create configmap owner
  - do: create -f -
    with:
      apiVersion: v1
      kind: ConfigMap
      metadata:
        name: lost
        ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: owner, uid: 00000000-0000-0000-0000-000000000001}]
  - {do: apply -f -, with: *web}
  - do: delete deployment web --cascade=foreground
  - do: delete configmap owner
- scenario: pods that no node takes
  steps:
  - do: run large --image=web:1 --overrides={"spec":{"containers":[{"name":"c","image":"web:1","resources":{"requests":{"cpu":"900"}}}]}}
  - do: run picky --image=web:1 --overrides={"spec":{"nodeSelector":{"no":"such"}}}
  - do: run gated --image=web:1 --overrides={"spec":{"schedulingGates":[{"name":"example.com/wait"}]}}
  - do: patch pod gated --type=json -p [{"op":"remove","path":"/spec/schedulingGates/0"}]
  - do: run lost --image=web:1 --overrides={"spec":{"nodeName":"no-such-node"}}
- scenario: all pods at once, slowly, and few old revisions
  steps:
  - do: apply -f -
    with: &one-of
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: api, annotations: {kubernetes.io/change-cause: first}}
      spec:
        replicas: 3
        revisionHistoryLimit: 1
        minReadySeconds: 2
        strategy: {type: Recreate}
        selector: {matchLabels: {app: api}}
        template:
          metadata: {labels: {app: api}}
          spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: "api:1"}]}
  - do: set image deployment/api c=api:2
  - do: set image deployment/api c=api:3
  - do: set image deployment/api c=api:1
  - do: patch deployment api -p {"spec":{"strategy":{"type":"RollingUpdate","rollingUpdate":{"maxSurge":0,"maxUnavailable":"34%"}}}}
  - do: rollout restart deployment/api
  - do: rollout undo deployment/api --to-revision=1
- scenario: jobs by their policies
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: swept}
      spec:
        ttlSecondsAfterFinished: 1
        template: {spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}}
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: enough}
      spec:
        completions: 4
        parallelism: 1
        completionMode: Indexed
        successPolicy: {rules: [{succeededIndexes: "0-1"}]}
        template: {spec: {restartPolicy: Never, containers: [{name: c, image: "job:1"}]}}
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: strict}
      spec:
        completions: 2
        parallelism: 2
        completionMode: Indexed
        backoffLimitPerIndex: 0
        maxFailedIndexes: 0
        podFailurePolicy:
          rules: [{action: FailIndex, onExitCodes: {containerName: c, operator: In, values: [3]}}]
        template:
          spec:
            restartPolicy: Never
            terminationGracePeriodSeconds: 0
            nodeSelector: {no: such}
            containers: [{name: c, image: "job:1"}]
  - do: >-
      patch pod -l job-name=strict,batch.kubernetes.io/job-completion-index=1 --subresource=status -p
      {"status":{"phase":"Failed","containerStatuses":[{"name":"c","image":"i","imageID":"","ready":false,"restartCount":0,"state":{"terminated":{"exitCode":3}}}]}}
  - do: patch job enough -p {"spec":{"parallelism":0}}
- scenario: the important go first
  alone: true
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: filler}
      spec:
        replicas: 6
        selector: {matchLabels: {app: filler}}
        template:
          metadata: {labels: {app: filler}}
          spec:
            terminationGracePeriodSeconds: 0
            containers: [{name: c, image: "web:1", resources: {requests: {cpu: 1900m}}}]
  - do: >-
      run vip --image=web:1 --overrides={"spec":{"priorityClassName":"system-cluster-critical","containers":[{"name":"c","image":"web:1","resources":{"requests":{"cpu":"2"}}}]}}
  - do: delete deployment filler
- scenario: pods are spread, and kept apart
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: spread}
      spec:
        replicas: 4
        selector: {matchLabels: {app: spread}}
        template:
          metadata: {labels: {app: spread}}
          spec:
            terminationGracePeriodSeconds: 0
            affinity:
              podAntiAffinity:
                requiredDuringSchedulingIgnoredDuringExecution:
                - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: spread}}}
            containers: [{name: c, image: "web:1"}]
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: even}
      spec:
        replicas: 7
        selector: {matchLabels: {app: even}}
        template:
          metadata: {labels: {app: even}}
          spec:
            terminationGracePeriodSeconds: 0
            topologySpreadConstraints:
            - {maxSkew: 1, topologyKey: rack, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: even}}}
            containers: [{name: c, image: "web:1"}]
  - do: scale deployment/spread --replicas=3
- scenario: a node is drained, tainted and taken back
  alone: true
  steps:
  - {do: apply -f -, with: *web}
  - {do: apply -f -, with: *agent}
  - do: run alone --image=web:1 --overrides={"spec":{"terminationGracePeriodSeconds":0,"nodeName":"simulated-1"}}
  - do: drain simulated-1 --ignore-daemonsets --force --pod-selector=app!=none
  - do: uncordon simulated-1
  - do: taint nodes simulated-2 repair=yes:NoExecute
  - do: taint nodes simulated-2 repair-
- scenario: volumes made by hand are bound, used and kept
  steps:
  - do: create -f -
    with:
      apiVersion: v1
      kind: PersistentVolume
      metadata: {name: volume-of-NAMESPACE}
      spec:
        capacity: {storage: 2Gi}
        accessModes: [ReadWriteOnce]
        persistentVolumeReclaimPolicy: Retain
        storageClassName: of-NAMESPACE
        hostPath: {path: /tmp/none}
  - do: create -f -
    with:
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: claim}
      spec: {storageClassName: of-NAMESPACE, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - do: run user --image=web:1 --overrides={"spec":{"terminationGracePeriodSeconds":0,"volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"claim"}}]}}
  - do: delete pvc claim --wait=false
  - do: delete pod user
  - do: delete pv volume-of-NAMESPACE
- scenario: claims that come and go with their pods
  steps:
  - do: create -f -
    with:
      apiVersion: v1
      kind: Pod
      metadata: {name: scratch}
      spec:
        terminationGracePeriodSeconds: 0
        containers: [{name: c, image: "web:1"}]
        volumes:
        - name: v
          ephemeral:
            volumeClaimTemplate:
              spec: {storageClassName: none, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - do: delete pod scratch
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: db}
      spec:
        replicas: 2
        podManagementPolicy: Parallel
        persistentVolumeClaimRetentionPolicy: {whenScaled: Delete, whenDeleted: Retain}
        selector: {matchLabels: {app: db}}
        template:
          metadata: {labels: {app: db}}
          spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: "db:1"}]}
        volumeClaimTemplates:
        - metadata: {name: data}
          spec: {storageClassName: none, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - do: scale statefulset/db --replicas=1
  - do: delete statefulset db
- scenario: services change their kind
  steps:
  - {do: apply -f -, with: *web}
  - do: expose deployment web --port=80 --type=NodePort
  - do: patch service web -p {"spec":{"type":"LoadBalancer","externalTrafficPolicy":"Local"}}
  - do: patch service web -p {"spec":{"type":"ClusterIP"}}
  - do: patch service web -p {"spec":{"selector":{"app":"none"}}}
  - do: patch service web --type=json -p [{"op":"remove","path":"/spec/selector"}]
- scenario: accounts and their tokens
  steps:
  - do: create serviceaccount robot
  - do: create -f -
    with:
      apiVersion: v1
      kind: Secret
      metadata: {name: old-token, annotations: {kubernetes.io/service-account.name: robot}}
      type: kubernetes.io/service-account-token
  - do: delete serviceaccount default
  - do: delete configmap kube-root-ca.crt
  - do: delete serviceaccount robot
- scenario: pods of all kinds of owners fail
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: db}
      spec:
        replicas: 2
        selector: {matchLabels: {app: x, k: db}}
        template:
          metadata: {labels: {app: x, k: db}}
          spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: "db:1"}]}
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: DaemonSet
      metadata: {name: ds}
      spec:
        selector: {matchLabels: {app: x, k: ds}}
        template:
          metadata: {labels: {app: x, k: ds}}
          spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: "db:1"}]}
  - do: create -f -
    with:
      apiVersion: v1
      kind: ReplicationController
      metadata: {name: rc}
      spec:
        replicas: 2
        selector: {app: x, k: rc}
        template:
          metadata: {labels: {app: x, k: rc}}
          spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: "db:1"}]}
  - do: patch pod -l app=x --subresource=status -p {"status":{"phase":"Failed","reason":"Evicted","message":"low"}}
  - do: patch pod -l app=x --subresource=status -p {"status":{"phase":"Succeeded"}}
- scenario: jobs with deadlines, none at a time, taken over
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: late}
      spec:
        activeDeadlineSeconds: 2
        parallelism: 2
        template:
          spec: {restartPolicy: Never, terminationGracePeriodSeconds: 0, nodeSelector: {no: such}, containers: [{name: c, image: "w:1"}]}
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: none}
      spec:
        parallelism: 0
        completions: 3
        suspend: true
        template:
          spec: {restartPolicy: Never, terminationGracePeriodSeconds: 0, nodeSelector: {no: such}, containers: [{name: c, image: "w:1"}]}
  - do: patch job none -p {"spec":{"suspend":false}}
  - do: patch job none -p {"spec":{"parallelism":5}}
  - do: patch pod -l job-name=none --subresource=status -p {"status":{"phase":"Succeeded"}}
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: Job
      metadata: {name: elastic}
      spec:
        parallelism: 3
        completions: 3
        completionMode: Indexed
        podReplacementPolicy: Failed
        template:
          spec: {restartPolicy: Never, terminationGracePeriodSeconds: 0, nodeSelector: {no: such}, containers: [{name: c, image: "w:1"}]}
  - do: patch job elastic -p {"spec":{"parallelism":1,"completions":1}}
  - do: delete job elastic --cascade=foreground
- scenario: changes come before the last one is through
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        replicas: 4
        progressDeadlineSeconds: 3
        strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 1}}
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}}
          spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: "web:1"}]}
  - do: patch deploy web -p {"spec":{"template":{"spec":{"nodeSelector":{"no":"such"}}}}}
  - do: set image deploy/web c=web:3
  - do: scale deploy web --replicas=10
  - do: rollout pause deploy/web
  - do: patch deploy web -p {"spec":{"replicas":5,"template":{"spec":{"nodeSelector":null}}}}
  - do: rollout resume deploy/web
  - do: rollout undo deploy/web --to-revision=1
  - do: scale deploy web --replicas=0
- scenario: a cron job each minute, one at a time
  steps:
  - do: create -f -
    with:
      apiVersion: batch/v1
      kind: CronJob
      metadata: {name: c}
      spec:
        schedule: "* * * * *"
        concurrencyPolicy: Replace
        successfulJobsHistoryLimit: 1
        jobTemplate:
          spec:
            template:
              spec: {restartPolicy: Never, terminationGracePeriodSeconds: 0, nodeSelector: {no: such}, containers: [{name: c, image: "w:1"}]}
  - do: wait cronjob/c --for=jsonpath={.status.lastScheduleTime} --timeout=80s
  - do: patch cronjob c -p {"spec":{"concurrencyPolicy":"Forbid"}}
  - do: wait cronjob/c --for=jsonpath={.status.lastSuccessfulTime} --timeout=61s
  - do: delete jobs --all
