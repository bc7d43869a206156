# StatefulSets and DaemonSets that are changed while something is wrong.
- scenario: a stateful set gets a broken image, and the right one after it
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
        template: {metadata: {labels: {app: db}}, spec: {containers: [{name: c, image: "db:1"}]}}
  - do: patch statefulset db -p {"spec":{"template":{"metadata":{"labels":{"does":"break"}}}}}
  - do: rollout status statefulset/db --timeout=1s
  - do: patch statefulset db --type=json -p [{"op":"remove","path":"/spec/template/metadata/labels/does"}]
  - do: delete pod db-2
  - do: rollout history statefulset/db
  - do: rollout undo statefulset/db --to-revision=7
  - do: rollout undo statefulset/db --to-revision=2
  - do: scale statefulset db --replicas=1
  - do: rollout undo statefulset/db
  - do: rollout pause statefulset/db
- scenario: a stateful set starts sick, and is scaled
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: db}
      spec:
        replicas: 3
        persistentVolumeClaimRetentionPolicy: {whenScaled: Delete, whenDeleted: Delete}
        selector: {matchLabels: {app: db}}
        template: {metadata: {labels: {app: db, does: break}}, spec: {containers: [{name: c, image: "db:1"}]}}
        volumeClaimTemplates:
        - metadata: {name: data}
          spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - do: scale statefulset db --replicas=0
  - do: scale statefulset db --replicas=2
  - do: patch statefulset db -p {"spec":{"podManagementPolicy":"Parallel"}}
  - do: patch statefulset db -p {"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Retain","whenDeleted":"Retain"}}}
  - do: scale statefulset db --replicas=0
  - do: delete statefulset db
  - do: delete pvc --all
- scenario: pods of a stateful set fall sick while it shrinks
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: db}
      spec:
        replicas: 4
        minReadySeconds: 1
        ordinals: {start: 2}
        selector: {matchLabels: {app: db}}
        template:
          metadata: {labels: {app: db}}
          spec:
            readinessGates: [{conditionType: example.com/in}]
            containers: [{name: c, image: "db:1"}]
  - do: patch pod db-2 --subresource=status -p {"status":{"conditions":[{"type":"example.com/in","status":"True"}]}}
  - do: patch pod db-3 --subresource=status -p {"status":{"conditions":[{"type":"example.com/in","status":"True"}]}}
  - do: patch pod db-2 --subresource=status -p {"status":{"conditions":[{"type":"example.com/in","status":"False"}]}}
  - do: scale sts db --replicas=1
  - do: patch sts db -p {"spec":{"ordinals":{"start":0}}}
  - do: patch pod db-0 --subresource=status -p {"status":{"conditions":[{"type":"example.com/in","status":"True"}]}}
- scenario: somebody else has a stateful set's name
  steps:
  - do: run db-1 --image=web:1
  - {do: apply -f -, with: *db}
  - do: label pod db-1 app=db
  - do: delete pod db-1
  - do: label pod db-0 app-
  - do: delete pod db-0
- scenario: a canary by partition, some at once, or by hand
  steps:
  - {do: apply -f -, with: *db}
  - do: patch sts db -p {"spec":{"replicas":4,"updateStrategy":{"rollingUpdate":{"partition":3,"maxUnavailable":2}}}}
  - do: set image sts/db c=db:2
  - do: delete pod db-1 db-3
  - do: scale sts db --replicas=5
  - do: set image sts/db c=db:3
  - do: patch sts db -p {"spec":{"updateStrategy":{"rollingUpdate":{"partition":9}}}}
  - do: rollout undo sts/db
  - do: patch sts db -p {"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}
  - do: delete pod db-0
  - do: patch sts db -p {"spec":{"updateStrategy":{"type":"RollingUpdate"}}}
- scenario: what cannot be changed in a stateful set
  steps:
  - {do: apply -f -, with: *db}
  - do: patch sts db -p {"spec":{"serviceName":"other"}}
  - do: patch sts db -p {"spec":{"volumeClaimTemplates":[{"metadata":{"name":"x"},"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}}]}}
  - do: patch sts db -p {"spec":{"revisionHistoryLimit":0,"minReadySeconds":1}}
  - do: set image sts/db c=db:2
  - do: set image sts/db c=db:3
  - do: rollout undo sts/db
  - do: label controllerrevision -l app=db app=x --overwrite
- scenario: a daemon set whose new pods start before the old ones go
  steps:
  - do: create -f -
    with: &agent
      apiVersion: apps/v1
      kind: DaemonSet
      metadata: {name: agent}
      spec:
        updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
        selector: {matchLabels: {app: agent}}
        template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: c, image: "agent:1"}]}}
  - do: patch ds agent -p {"spec":{"template":{"metadata":{"labels":{"does":"break"}}}}}
  - do: patch ds agent -p {"spec":{"template":{"metadata":{"labels":{"does":"start-slowly"}}}}}
  - do: rollout history ds/agent
  - do: rollout undo ds/agent --to-revision=1
  - do: patch ds agent -p {"spec":{"updateStrategy":{"rollingUpdate":{"maxSurge":1,"maxUnavailable":1}}}}
  - do: patch ds agent -p {"spec":{"template":{"spec":{"containers":[{"name":"c","ports":[{"containerPort":80,"hostPort":80}]}]}}}}
  - do: patch ds agent -p {"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}
  - do: set image ds/agent c=agent:9
  - do: delete pod -l app=agent
- scenario: a daemon set is broken on all nodes and undone
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: DaemonSet
      metadata: {name: agent}
      spec:
        minReadySeconds: 1
        updateStrategy: {rollingUpdate: {maxUnavailable: 50%}}
        selector: {matchLabels: {app: agent}}
        template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: c, image: "agent:1"}]}}
  - do: patch ds agent -p {"spec":{"template":{"metadata":{"labels":{"does":"break"}}}}}
  - do: rollout status ds/agent --timeout=1s
  - do: rollout undo ds/agent
  - do: label pod -l app=agent app=free --overwrite
  - do: label pod -l app=free app=agent --overwrite
  - do: delete ds agent --cascade=foreground
- scenario: a daemon set on nodes that change
  alone: true
  steps:
  - {do: create -f -, with: *agent}
  - do: patch ds agent -p {"spec":{"template":{"spec":{"nodeSelector":{"disk":"NAMESPACE"}}}}}
  - do: label node simulated-1 simulated-2 disk=NAMESPACE
  - do: taint node simulated-1 repair:NoSchedule
    quiet_s: 0
  - do: delete pod -l app=agent
  - do: taint node simulated-2 repair:NoExecute
  - do: cordon simulated-1 simulated-2
  - do: taint node simulated-1 simulated-2 repair-
  - do: label node simulated-1 simulated-2 disk-
  - do: uncordon simulated-1 simulated-2
