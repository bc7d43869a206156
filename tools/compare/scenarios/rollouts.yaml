# Deployments whose changes meet each other.
- scenario: three changes in a row, and back to a revision that is gone
  steps:
  - do: create deployment web --image=web:1 --replicas=4
  - do: patch deployment web -p {"spec":{"revisionHistoryLimit":1,"template":{"metadata":{"labels":{"does":"start-slowly"}}}}}
    quiet_s: 0
  - do: set image deployment/web web=web:2
    quiet_s: 0
  - do: set image deployment/web web=web:3
  - do: rollout history deployment/web
  - do: rollout undo deployment/web --to-revision=1
  - do: rollout undo deployment/web --to-revision=2
  - do: rollout pause deployment/web
  - do: rollout undo deployment/web
  - do: rollout restart deployment/web
  - do: rollout resume deployment/web
  - do: rollout resume deployment/web
- scenario: a broken image is scaled, paused and corrected
  steps:
  - do: create deployment web --image=web:1 --replicas=5
  - do: patch deployment web -p {"spec":{"progressDeadlineSeconds":3,"template":{"metadata":{"labels":{"does":"break"}}}}}
  - do: scale deployment web --replicas=8
  - do: rollout status deployment/web --timeout=2s
  - do: rollout pause deployment/web
  - do: scale deployment web --replicas=3
  - do: patch deployment web -p {"spec":{"template":{"metadata":{"labels":{"does":null}}}}}
  - do: rollout resume deployment/web
  - do: describe deployment web
- scenario: a rollout whose replica sets are touched by hand
  steps:
  - do: create deployment web --image=web:1 --replicas=3
  - do: set image deployment/web web=web:2
  - do: scale rs -l app=web --replicas=2
  - do: patch rs -l app=web -p {"metadata":{"ownerReferences":null}}
  - do: label rs -l app=web app=else --overwrite
  - do: delete rs -l app=else
- scenario: a selector is changed in a deployment that lives
  steps:
  - do: create deployment web --image=web:1 --replicas=2
  - do: patch deployment web -p {"spec":{"selector":{"matchLabels":{"app":"new"}}}}
  - do: patch deployment web -p {"spec":{"template":{"metadata":{"labels":{"app":"new"}}}}}
  - do: patch deployment web -p {"spec":{"selector":{"matchLabels":{"app":"new"}},"template":{"metadata":{"labels":{"app":"new"}}}}}
  - do: create deployment other --image=web:1 --replicas=2
  - do: label pods -l app=web pod-template-hash-
  - do: label pods -l app=other app=web --overwrite
- scenario: two deployments with one selector
  steps:
  - do: create -f -
    with: &shared
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: one}
      spec:
        replicas: 2
        selector: {matchLabels: {app: shared}}
        template: {metadata: {labels: {app: shared}}, spec: {containers: [{name: c, image: "web:1"}]}}
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: two}
      spec:
        replicas: 2
        selector: {matchLabels: {app: shared}}
        template: {metadata: {labels: {app: shared}}, spec: {containers: [{name: c, image: "web:1"}]}}
  - do: delete deployment one --cascade=orphan
  - do: set image deployment/two c=web:2
  - do: delete deployment two
- scenario: a deployment whose account comes late
  steps:
  - do: create deployment web --image=web:1 --replicas=2
  - do: set serviceaccount deployment web late
  - do: create serviceaccount late
    quiet_s: 8
  - do: scale deployment web --replicas=3
  - do: delete serviceaccount late
  - do: rollout restart deployment web
- scenario: a deployment under a strict security standard
  steps:
  - do: label namespace NAMESPACE pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=baseline
  - do: create deployment web --image=web:1 --replicas=2
  - do: patch deployment web -p {"spec":{"template":{"spec":{"securityContext":{"runAsNonRoot":true,"seccompProfile":{"type":"RuntimeDefault"}},"containers":[{"name":"web","securityContext":{"allowPrivilegeEscalation":false,"capabilities":{"drop":["ALL"]}}}]}}}}
  - do: run bare --image=web:1
  - do: label namespace NAMESPACE pod-security.kubernetes.io/enforce=typo --overwrite
- scenario: all at once, while old pods cannot leave
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        replicas: 2
        strategy: {type: Recreate}
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}, finalizers: [example.com/hold]}
          spec: {containers: [{name: c, image: "web:1"}]}
  - do: set image deployment/web c=web:2
  - do: scale deployment/web --replicas=3
  - do: patch pods -l app=web --type=merge -p {"metadata":{"finalizers":null}}
  - do: patch deployment web -p {"spec":{"strategy":{"type":"RollingUpdate"}}}
  - do: patch deployment web -p {"spec":{"strategy":{"type":"Recreate","rollingUpdate":{"maxSurge":1}}}}
  - do: patch pods -l app=web --type=merge -p {"metadata":{"finalizers":null}}
  - do: delete deployment web
  - do: patch pods -l app=web --type=merge -p {"metadata":{"finalizers":null}}
- scenario: surge and unavailability in percent, in a slow rollout
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        replicas: 7
        minReadySeconds: 1
        strategy: {rollingUpdate: {maxSurge: 30%, maxUnavailable: 20%}}
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web, does: start-slowly}}
          spec: {containers: [{name: c, image: "web:1"}]}
  - do: patch deployment web -p {"spec":{"template":{"metadata":{"labels":{"does":"break"}}}}}
  - do: scale deployment web --replicas=11
  - do: patch deployment web -p {"spec":{"strategy":{"rollingUpdate":{"maxSurge":"100%","maxUnavailable":0}}}}
  - do: patch deployment web -p {"spec":{"strategy":{"rollingUpdate":{"maxSurge":0,"maxUnavailable":0}}}}
  - do: delete pods -l does=break
  - do: scale deployment web --replicas=2
  - do: patch deployment web --type=json -p [{"op":"remove","path":"/spec/template/metadata/labels/does"}]
- scenario: an autoscaler whose target is scaled by hand, stopped and gone
  steps:
  - do: create deployment web --image=web:1 --replicas=1
  - do: autoscale deployment web --min=3 --max=5
    quiet_s: 17
  - do: scale deployment web --replicas=0
    quiet_s: 17
  - do: autoscale deployment web --name=second --max=2
    quiet_s: 17
  - do: delete deployment web
    quiet_s: 17
  - do: autoscale rs none --max=2 --min=5
- scenario: a deployment gives what its pods need
  steps:
  - do: create deployment web --image=web:1 --port=80
  - do: set resources deployment web --limits=cpu=200m,memory=64Mi --requests=cpu=300m
  - do: set resources deployment web --limits=cpu=200m,memory=64Mi
  - do: set env deployment/web --from=configmap/none
  - do: create configmap settings --from-literal=A=1 --from-literal=b.c=2
  - do: set env deployment/web --from=configmap/settings --prefix=X_
  - do: set env deployment/web --list
  - do: set env deployment/web X_A-
  - do: set selector service web app=x
  - do: expose deployment web
  - do: expose deployment web
  - do: set selector service web app=x
