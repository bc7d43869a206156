# kubectl as people type it, mistakes included.
- scenario: apply, its memory and its conflicts
  steps:
  - do: create configmap settings --from-literal=a=1
  - do: apply -f -
    with: &settings {apiVersion: v1, kind: ConfigMap, metadata: {name: settings, labels: {app: x}}, data: {b: "2"}}
  - do: diff -f -
    with: *settings
  - do: apply --server-side -f -
    with: {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {a: "7", b: "3"}}
  - do: apply --server-side --force-conflicts --field-manager=me -f -
    with: {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {a: "7", b: "3"}}
  - {do: apply -f -, with: *settings}
  - do: apply view-last-applied configmap settings
  - do: apply --prune -l app=x -f -
    with: {apiVersion: v1, kind: ConfigMap, metadata: {name: second, labels: {app: x}}}
  - do: apply -f -
    with: {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, dat: {b: "2"}}
  - do: apply -f -
    with: {apiVersion: apps/v1beta1, kind: Deployment, metadata: {name: old}}
  - do: replace -f -
    with: {apiVersion: v1, kind: ConfigMap, metadata: {name: none}, data: {b: "2"}}
  - do: replace --force -f -
    with: {apiVersion: v1, kind: ConfigMap, metadata: {name: second}, immutable: true, data: {b: "2"}}
  - do: patch configmap second -p {"data":{"b":"3"}}
  - do: get configmap settings -o yaml --show-managed-fields
- scenario: a manifest with a deployment that is applied again and again
  steps:
  - do: apply -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        replicas: 2
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}}
          spec:
            containers:
            - {name: c, image: "web:1", env: [{name: A, value: "1"}, {name: B, value: "2"}], ports: [{containerPort: 80}]}
            - {name: side, image: "side:1"}
  - do: scale deployment web --replicas=4
  - do: apply -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}}
          spec:
            containers:
            - {name: c, image: "web:1", env: [{name: B, valueFrom: {fieldRef: {fieldPath: metadata.name}}}], ports: [{containerPort: 80, name: http}, {containerPort: 80, protocol: UDP}]}
  - do: apply -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        replicas: two
        selector: {matchLabels: {app: web}}
        template: {metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: "web:1"}]}}
  - do: apply --server-side -f -
    with:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web}
      spec:
        replicas: 1
        selector: {matchLabels: {app: web}}
        template: {metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: "web:2"}]}}
- scenario: labels, annotations and pods as people type them
  steps:
  - do: run web --image=web:1 --port=80 --expose --labels=app=web,tier=front
  - do: run web --image=web:1
  - do: run Web --image=web:1
  - do: run a --image=web:1 --env=A=1 --restart=OnFailure --command -- sleep 1
  - do: label pod web app=other
  - do: label pod web app=other --overwrite
  - do: label pod web tier- none-
  - do: label pod web "a b=c"
  - do: label pods --all x=y
  - do: annotate pod web note="some words" other-
  - do: annotate pod web note=more
  - do: label pod none a=b
  - do: get pods -l app=other -L app,x --show-labels
  - do: get pods --field-selector=status.phase=Running,spec.foo=x
  - do: get pod web -o jsonpath={.spec.containers[*].image}
  - do: get pod web none
  - do: get pods,svc,foo
  - do: wait pod/web --for=condition=Ready --timeout=1s
  - do: wait pod/web --for=delete --timeout=1s
  - do: wait pod/web --for=jsonpath={.status.phase}=Failed --timeout=1s
  - do: describe pod web
  - do: describe svc web
  - do: delete pod web none --now
  - do: delete pod
- scenario: patches that miss
  steps:
  - do: create deployment web --image=web:1
  - do: patch deployment web -p {"spec":{"replicas":"3"}}
  - do: patch deployment web -p {"spec":{"replicas":-1}}
  - do: patch deployment web -p {"spec":{"template":{"spec":{"containers":[{"image":"web:2"}]}}}}
  - do: patch deployment web --type=merge -p {"spec":{"template":{"spec":{"containers":[{"image":"web:2"}]}}}}
  - do: patch deployment web --type=json -p [{"op":"test","path":"/spec/replicas","value":9}]
  - do: patch deployment web --type=json -p [{"op":"replace","path":"/spec/template/spec/containers/3/image","value":"x"}]
  - do: patch deployment web -p {"spec":{"template":{"spec":{"containers":[{"name":"web","$patch":"delete"}]}}}}
  - do: patch deployment web --subresource=scale --type=merge -p {"spec":{"replicas":2}}
  - do: patch deployment web -p {"spec":{"unknown":1}}
  - do: scale deployment web --current-replicas=5 --replicas=1
  - do: scale deployment web --resource-version=1 --replicas=1
  - do: scale deployment web none --replicas=1
  - do: scale configmap kube-root-ca.crt --replicas=1
  - do: set image deployment/web c=web:2
  - do: set image deployment/web *=web:3
  - do: set image pod --all *=web:4
  - do: rollout undo deployment/web --dry-run=server
  - do: rollout status deployment/web --revision=1 --timeout=1s
- scenario: everything that create makes
  steps:
  - do: create service clusterip a --tcp=80:8080 --tcp=http
  - do: create service nodeport b --tcp=80 --node-port=1
  - do: create service loadbalancer c --tcp=5678:8080
  - do: create service clusterip d --clusterip=None
  - do: create ingress web --rule=example.com/path*=a:80,tls=secret --class=none --annotation=a=b
  - do: create ingress bad --rule=example.com
  - do: create role reader --verb=get,list --resource=pods,deployments.apps/scale --resource-name=x
  - do: create role bad --verb=get --resource=nothings
  - do: create rolebinding reader --role=reader --serviceaccount=NAMESPACE:default --user=jane --group=team
  - do: create rolebinding bad --role=reader --serviceaccount=default
  - do: auth can-i get pods/x --as=jane
  - do: auth can-i list pods --as=system:serviceaccount:NAMESPACE:default
  - do: auth can-i --list --as=jane
  - do: auth can-i delete nothings --as=jane
  - do: auth whoami --as=jane --as-group=team
  - do: get pods --as=joe
  - do: create deployment x --image=web:1 --as=jane
  - do: create secret docker-registry pull --docker-server=example.com --docker-username=a --docker-password=b
  - do: create secret generic s --from-literal=a=1 --type=kubernetes.io/tls
  - do: create token default --duration=1s
  - do: create token nobody
  - do: create configmap x --from-literal=a --dry-run=server
  - do: create deployment x --image=web:1 --dry-run=server -o yaml
  - do: get all,ingress,role,rolebinding,secret
  - do: describe ingress web
  - do: describe rolebinding reader
- scenario: rights are reconciled, not lost
  steps:
  - do: create role reader --verb=get --resource=pods
  - do: create rolebinding reader --role=reader --user=jane
  - do: auth reconcile -f -
    with:
    - apiVersion: rbac.authorization.k8s.io/v1
      kind: Role
      metadata: {name: reader, namespace: NAMESPACE}
      rules: [{apiGroups: [""], resources: [configmaps], verbs: [list]}]
    - apiVersion: rbac.authorization.k8s.io/v1
      kind: RoleBinding
      metadata: {name: reader, namespace: NAMESPACE}
      roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: other}
      subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: joe}]
  - do: patch rolebinding reader -p {"roleRef":{"name":"else"}}
  - do: get role,rolebinding -o yaml
- scenario: somebody looks into pods
  steps:
  - do: run web --image=web:1
  - do: debug web --image=busybox --container=look --target=web
  - do: debug web --image=busybox --container=look
  - do: debug web --image=busybox --copy-to=copy --same-node --set-image=web=web:2
  - do: debug web --image=busybox --copy-to=shared --share-processes --container=look --profile=general
  - do: debug node/simulated-1 --image=busybox --profile=sysadmin
  - do: debug none --image=busybox
  - do: patch pod web -p {"spec":{"containers":[{"name":"web","image":"web:5"}],"terminationGracePeriodSeconds":1}}
  - do: patch pod web -p {"spec":{"containers":[{"name":"web","image":"web:5"}]}}
  - do: patch pod web --subresource=resize -p {"spec":{"containers":[{"name":"web","resources":{"requests":{"cpu":"1"}}}]}}
  - do: attach none
  - do: logs web -c none
  - do: logs -l app=none
  - do: exec none -- ls
  - do: cp none:/a /tmp/none
  - do: port-forward svc/none 80
  - do: top pod
