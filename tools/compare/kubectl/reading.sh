# The commands that read, with many kinds, formats and mistakes.
cat > app.yaml <<'EOF'
apiVersion: v1
kind: ConfigMap
metadata: {name: simulated-pods, namespace: kube-system}
data:
  rules.yaml: |
    pods:
    - {labels: {app: rich}, logs: "a\nb\nc", cpu: 1500m, memory: 1Gi}
    - {labels: {app: web}, logs: "web\n", cpu: 10m, memory: 10Mi}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: texts
  annotations: {long: "0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 0123456789 x", lines: "a\nb\n"}
data:
  a10: "yes"
  a9: "1e3"
  a_b: "012"
  aB: "a: b"
  a-c: "it's # not a comment, and it is long enough to be folded over more than one line of the output, twice:  even with two spaces that follow each other"
  "1": " leading"
  empty: ""
  date: "2026-01-01"
  time: "12:30"
  block: "one\n\n  two\n"
  keep: "one\n\n"
  strip: "  one\ntwo"
  trailing: "one \ntwo"
  tab: "a\tb and a very long text that needs double quotes and therefore is folded in another way than  the plain one is, \"quoted\" \\"
  emoji: "日本語 😀 <&>"
  dash: "-"
  star: "*a"
  tilde: "~"
  version: "1.2.3"
  hash: "5e77"
binaryData: {bin: AAEC}
---
apiVersion: v1
kind: Secret
metadata: {name: s}
stringData: {k: v}
---
apiVersion: v1
kind: Pod
metadata: {name: rich, labels: {app: rich, example.com/tier: back}}
spec:
  nodeSelector: {kubernetes.io/os: linux}
  securityContext: {seccompProfile: {type: RuntimeDefault}}
  readinessGates: [{conditionType: example.com/gate}]
  tolerations: [{operator: Exists}, {key: a, value: b, effect: NoSchedule}]
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: rich}}}]
  initContainers: [{name: init, image: busybox, command: [sh, -c, "a\nb"]}]
  containers:
  - name: main
    image: rich:1
    args: [--x]
    ports: [{containerPort: 80, name: http}, {containerPort: 53, protocol: UDP, hostPort: 5353}]
    resources: {requests: {cpu: 250m, memory: 64Mi}, limits: {cpu: "1", memory: 128Mi}}
    livenessProbe: {httpGet: {path: /healthz, port: http}}
    readinessProbe: {exec: {command: [cat, /ready]}, initialDelaySeconds: 2}
    startupProbe: {tcpSocket: {port: 80}}
    envFrom: [{configMapRef: {name: texts}, prefix: T_}, {secretRef: {name: s, optional: true}}]
    env:
    - {name: A, value: "x\ny"}
    - {name: NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
    - {name: CPU, valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: 1m}}}
    - {name: K, valueFrom: {secretKeyRef: {name: s, key: k}}}
    - {name: C, valueFrom: {configMapKeyRef: {name: texts, key: a9}}}
    volumeMounts: [{name: tmp, mountPath: /tmp}, {name: conf, mountPath: /etc/a, subPath: a9, readOnly: true}]
  - {name: side, image: side:1, livenessProbe: {grpc: {port: 9}}}
  volumes:
  - {name: tmp, emptyDir: {sizeLimit: 1Gi}}
  - {name: conf, configMap: {name: texts}}
  - {name: secret, secret: {secretName: s}}
  - {name: host, hostPath: {path: /var}}
  - {name: down, downwardAPI: {items: [{path: l, fieldRef: {fieldPath: metadata.labels}}]}}
---
apiVersion: v1
kind: Pod
metadata: {name: pending}
spec:
  containers: [{name: a, image: a, resources: {requests: {cpu: "900"}}}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector: {matchLabels: {app: agent}}
  template: {metadata: {labels: {app: agent}, annotations: {a: b}}, spec: {serviceAccountName: default, containers: [{name: a, image: a}]}}
---
apiVersion: v1
kind: Service
metadata: {name: rich}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{name: a, port: 80}, {name: b, port: 53, protocol: UDP, targetPort: dns, appProtocol: dns}]}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: q, namespace: kube-public}
spec: {hard: {pods: "4", cpu: "2"}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: l, namespace: kube-public}
spec: {limits: [{type: Container, max: {cpu: "2"}}]}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: many}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  minReplicas: 5
  maxReplicas: 5
  behavior: {scaleDown: {stabilizationWindowSeconds: 30}}
  metrics:
  - {type: Resource, resource: {name: memory, target: {type: AverageValue, averageValue: 100Mi}}}
  - {type: ContainerResource, containerResource: {name: cpu, container: web, target: {type: Utilization, averageUtilization: 50}}}
  - {type: Pods, pods: {metric: {name: rps}, target: {type: AverageValue, averageValue: "5"}}}
  - {type: External, external: {metric: {name: queue}, target: {type: Value, value: "5"}}}
  - {type: Object, object: {metric: {name: hits}, describedObject: {kind: Service, name: rich}, target: {type: Value, value: "5"}}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets, shortNames: [wd]}
  versions:
  - name: v1
    served: true
    storage: true
    additionalPrinterColumns: [{name: Size, type: integer, jsonPath: .spec.size}]
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, x-kubernetes-preserve-unknown-fields: true, properties: {color: {type: string, enum: [a, b, c, d, e]}}}}}}
EOF
kubectl apply -f app.yaml
kubectl create deployment web --image=web:1 --replicas=5
kubectl create cronjob nightly --image=a --schedule='0 3 * * *' -- echo hi
kubectl create job once --from=cronjob/nightly
kubectl create service externalname db --external-name=db.example.com
kubectl create ingress tls --class=x --default-backend=rich:80 --rule='a.test/=rich:a,tls=cert' --rule='/b=rich:53,tls'
kubectl apply -f - <<< '{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w"},"spec":{"size":3,"ratio":1.5,"big":12345678.5,"on":true,"baseURL":"x","podIPs":[{"ip":"a"},{"ip":"b"}],"list":[1,[2,3],[]],"a_b":{}}}'
kubectl get cm texts -o yaml
kubectl get cm texts -o json
kubectl get wd w -o yaml --show-managed-fields
kubectl get pods,svc,nodes -o yaml
kubectl get wd; kubectl get widgets.example.com -o name; kubectl get Widget/w; kubectl get deployments.v1.apps
kubectl get all -A -o wide
kubectl get po,svc rich
kubectl get pod/rich svc/rich pod/pending --no-headers
kubectl get pod rich missing pending other
kubectl get pod rich missing -o name
kubectl get pod missing -o yaml
kubectl get pod missing --ignore-not-found
kubectl get pod rich -n missing
kubectl get pods -n missing
kubectl get pods -n missing -o yaml
kubectl get pv
kubectl get pvc -A
kubectl get pvc,pdb
kubectl get
kubectl get pod pod/rich
kubectl get pod/a/b
kubectl get pod/
kubectl get pod rich -A
kubectl get pod rich -l a=b
kubectl get pods -l 'a=b=c'
kubectl get pods -l 'app in (web,rich),!x' -L app,example.com/tier
kubectl get pods --field-selector status.phase=Pending
kubectl get pods --field-selector a=b
kubectl get pods --sort-by=.metadata.creationTimestamp -o name
kubectl get pods -l app=web --sort-by='{.status.podIP}'
kubectl get pods --sort-by=.nothing -o name
kubectl get pods pending rich --sort-by='.spec.containers[0].resources.requests.cpu' -o custom-columns=N:metadata.name --no-headers
kubectl get pods -o yaml --show-labels
kubectl get pods -o jsonpath={.items[*].metadata.name}
kubectl get pod rich -o=jsonpath='{.spec.containers[?(@.name=="main")].ports} {.metadata.labels.example\.com/tier} {.spec.priority} {.nothing}|{.spec.containers[-1].name}'
kubectl get pods -o jsonpath='{range .items[*]}{range .spec.containers[*]}{.image},{end}{"\n"}{end}'
kubectl get pods -o jsonpath='{.items'
kubectl get pods -o jsonpath
kubectl get pods -o custom-columns='A:.spec.containers[*].name,B:.metadata.labels'
kubectl get pods -o custom-columns=A
kubectl get pods -o
kubectl get pods --watch=maybe
kubectl get -f app.yaml
kubectl get pod rich -w
kubectl get pods,svc -w
kubectl get svc -w -o name
kubectl get svc -w -o yaml
kubectl get events --sort-by=.lastTimestamp # in any order
kubectl events --for pod/pending
kubectl events -A --types=Warning
kubectl events -n kube-public
kubectl describe pod rich
kubectl describe pod pending
kubectl describe pod web
kubectl describe pod nothing
kubectl describe pods -n kube-public
kubectl describe
kubectl describe cm texts
kubectl describe ds agent
kubectl describe services
kubectl describe endpointslices
kubectl describe ingress tls
kubectl describe nodes
kubectl describe ns kube-public
kubectl describe hpa many
kubectl describe cronjob nightly
kubectl describe job once
kubectl describe wd w
kubectl logs rich
kubectl logs rich side --timestamps --tail 2
kubectl logs rich -c wrong
kubectl logs rich --all-containers --prefix # in any order
kubectl logs -l app=web
kubectl logs -l app=web -f --max-log-requests=2
kubectl logs -l app=none
kubectl logs rich -c main -p
kubectl logs pending
kubectl logs missing
kubectl logs svc/rich
kubectl logs cm/texts
kubectl logs
kubectl top pod -A --containers
kubectl top pod rich --no-headers
kubectl top node --sort-by=cpu
kubectl top pod missing
kubectl top pod -n kube-public
kubectl explain pods
kubectl explain deploy.spec.strategy
kubectl explain deploy.spec.strategy.type
kubectl explain pod.spec
kubectl explain svc.spec --recursive
kubectl explain pod.metadata.labels
kubectl explain hpa.spec --api-version=autoscaling/v1
kubectl explain wd.spec
kubectl explain pod.spec.nothing
kubectl explain nothing
kubectl explain
kubectl api-resources
kubectl api-resources --namespaced=false --api-group=storage.k8s.io
kubectl api-versions
kubectl rollout status ds/agent
kubectl rollout status pod/rich
kubectl rollout status deploy
kubectl rollout status
kubectl wait --for=condition=Ready pod -l app=web
kubectl wait --for=jsonpath='{.status.phase}'=Running pod/rich
kubectl wait --for=condition=Ready pod/pending --timeout=1s
kubectl wait --for=delete pod/missing
kubectl wait --for=create pod/rich
kubectl wait --for=ready pod/rich
kubectl wait --for=condition=Ready pod -l app=none
kubectl wait --for=condition=Ready pod/rich --timeout=5
