# What the scheduler decides, and what moves pods later.
- scenario: priorities that never push, and that do
  alone: true
  steps:
  - do: create priorityclass polite-NAMESPACE --value=1000 --preemption-policy=Never
  - do: create priorityclass high-NAMESPACE --value=1000 --description="before others"
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: filler}
      spec:
        replicas: 3
        selector: {matchLabels: {app: filler}}
        template:
          metadata: {labels: {app: filler}}
          spec: {containers: [{name: c, image: "web:1", resources: {requests: {cpu: "3"}}}]}
  - do: create pdb filler --selector=app=filler --min-available=3
  - do: run polite --image=web:1 --overrides={"spec":{"priorityClassName":"polite-NAMESPACE","containers":[{"name":"c","image":"web:1","resources":{"requests":{"cpu":"2"}}}]}}
  - do: run none --image=web:1 --overrides={"spec":{"priorityClassName":"none-NAMESPACE"}}
  - do: run high --image=web:1 --overrides={"spec":{"priorityClassName":"high-NAMESPACE","containers":[{"name":"c","image":"web:1","resources":{"requests":{"cpu":"2"}}}]}}
  - do: delete priorityclass high-NAMESPACE polite-NAMESPACE
  - do: delete pod high polite
- scenario: taints that pods bear for a while
  alone: true
  steps:
  - do: create -f -
    with:
    - apiVersion: v1
      kind: Pod
      metadata: {name: short}
      spec:
        nodeName: simulated-1
        tolerations: [{key: repair, operator: Exists, effect: NoExecute, tolerationSeconds: 3}]
        containers: [{name: c, image: "web:1"}]
    - apiVersion: v1
      kind: Pod
      metadata: {name: long}
      spec:
        nodeName: simulated-1
        tolerations: [{key: repair, operator: Exists, effect: NoExecute}, {key: repair, operator: Exists, tolerationSeconds: 100, effect: NoExecute}]
        containers: [{name: c, image: "web:1"}]
    - apiVersion: v1
      kind: Pod
      metadata: {name: wrong}
      spec:
        nodeName: simulated-1
        tolerations: [{key: repair, operator: Exists, tolerationSeconds: 3}]
        containers: [{name: c, image: "web:1"}]
  - do: run none --image=web:1 --overrides={"spec":{"nodeName":"simulated-1"}}
  - do: taint node simulated-1 repair=a:NoExecute
  - do: taint node simulated-1 repair=b:NoExecute
  - do: taint node simulated-1 repair=b:NoExecute --overwrite
  - do: taint node simulated-1 repair:NoExecute-
  - do: taint node simulated-1 repair:NoExecute-
  - do: taint node simulated-1 repair=a:Never
- scenario: another taint comes while a pod bears the first
  alone: true
  steps:
  - do: create -f -
    with:
      apiVersion: v1
      kind: Pod
      metadata: {name: bears}
      spec:
        nodeName: simulated-1
        tolerations:
        - {key: first, operator: Exists, effect: NoExecute, tolerationSeconds: 600}
        - {key: second, operator: Exists, effect: NoExecute, tolerationSeconds: 2}
        containers: [{name: c, image: "web:1"}]
  - do: taint node simulated-1 first:NoExecute
  - do: taint node simulated-1 second:NoExecute
    quiet_s: 6
  - do: taint node simulated-1 first-
  - do: taint node simulated-1 second-
- scenario: a node is deleted under its pods
  alone: true
  steps:
  - do: create deployment web --image=web:1 --replicas=6
  - do: create -f -
    with:
      apiVersion: v1
      kind: Node
      metadata: {name: by-hand-NAMESPACE, labels: {of: NAMESPACE}}
  - do: run there --image=web:1 --overrides={"spec":{"nodeName":"by-hand-NAMESPACE"}}
  - do: delete pod there --wait=false
  - do: run wants --image=web:1 --overrides={"spec":{"nodeSelector":{"of":"NAMESPACE"}}}
  - do: delete pod wants
  - do: delete node by-hand-NAMESPACE
    quiet_s: 25
- scenario: pods with gates, and what may change then
  steps:
  - do: run gated --image=web:1 --overrides={"spec":{"schedulingGates":[{"name":"example.com/a"},{"name":"example.com/b"}]}}
  - do: patch pod gated -p {"spec":{"nodeSelector":{"kubernetes.io/hostname":"simulated-2"}}}
  - do: patch pod gated -p {"spec":{"nodeSelector":{"kubernetes.io/hostname":"simulated-3"}}}
  - do: patch pod gated --type=json -p [{"op":"add","path":"/spec/schedulingGates/-","value":{"name":"example.com/c"}}]
  - do: patch pod gated --type=json -p [{"op":"remove","path":"/spec/schedulingGates/0"}]
  - do: patch pod gated --type=json -p [{"op":"remove","path":"/spec/schedulingGates"}]
  - do: patch pod gated -p {"spec":{"nodeName":"simulated-1"}}
  - do: run bound --image=web:1 --overrides={"spec":{"nodeName":"simulated-1","schedulingGates":[{"name":"example.com/a"}]}}
- scenario: pods near others and far from others
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: near}
      spec:
        replicas: 2
        selector: {matchLabels: {app: near}}
        template:
          metadata: {labels: {app: near}}
          spec:
            affinity:
              podAffinity:
                requiredDuringSchedulingIgnoredDuringExecution:
                - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {run: cache}}}
            containers: [{name: c, image: "web:1"}]
  - do: run cache --image=web:1 --overrides={"spec":{"nodeName":"simulated-2"}}
  - do: create -f -
    with:
      apiVersion: v1
      kind: Pod
      metadata: {name: far, labels: {app: far}}
      spec:
        affinity:
          podAntiAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchExpressions: [{key: app, operator: In, values: [near]}]}}
          nodeAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [simulated-2]}]}]
        containers: [{name: c, image: "web:1"}]
  - do: delete deployment near
- scenario: a spread rollout that counts each version by itself
  steps:
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        replicas: 3
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}}
          spec:
            topologySpreadConstraints:
            - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}, matchLabelKeys: [pod-template-hash]}
            containers: [{name: c, image: "web:1"}]
  - do: set image deployment/web c=web:2
  - do: patch deployment web --type=json -p [{"op":"add","path":"/spec/template/spec/topologySpreadConstraints/0/minDomains","value":5}]
  - do: describe pod -l app=web
- scenario: two pods want one port, and one node only
  steps:
  - do: run a --image=web:1 --overrides={"spec":{"nodeSelector":{"kubernetes.io/hostname":"simulated-1"},"containers":[{"name":"c","image":"web:1","ports":[{"containerPort":80,"hostPort":8099}]}]}}
  - do: run b --image=web:1 --overrides={"spec":{"nodeSelector":{"kubernetes.io/hostname":"simulated-1"},"containers":[{"name":"c","image":"web:1","ports":[{"containerPort":80,"hostPort":8099}]}]}}
  - do: run c --image=web:1 --overrides={"spec":{"schedulerName":"nobody"}}
  - do: get events --field-selector=involvedObject.name=b
  - do: delete pod a
