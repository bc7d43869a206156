# For each step of a lesson: near misses, and then another correct way than its solution. They run one after another.
# `pod NAME SPEC` creates a pod anew, and `template KIND/NAME SPEC` patches a pod template.
sidecars:
- misses:
  - kubectl apply -f site.yaml; sleep 5; kubectl exec deploy/site -- sh -c 'echo hello > /usr/share/nginx/html/index.html'
  - |
    template deploy/site 'initContainers: [{name: i, image: "busybox:1.37", command: [sh, -c, "echo hello > /tmp/index.html"]}]'
  other: |
    template deploy/site 'initContainers: [{name: i, workingDir: /p, command: [sh, -c, "printf hello > index.html"], volumeMounts: [{name: pages, mountPath: /p}]}]'
- misses: [kubectl create service clusterip stocks --tcp=80]
  other: kubectl expose deployment site --name=stock --port=80
- misses:
  - |
    sed 's/^      - name: shipper/      initContainers:\n&/' report.yaml | kubectl apply -f -
  - kubectl delete job report; sed 's/tail -f/cat/' report.yaml | kubectl apply -f -
  other: |
    kubectl delete job report
    kubectl create -f report.yaml --dry-run=client -o json | jq '.spec.template.spec |= (.initContainers = [.containers[1] + {restartPolicy: "Always"}] | .containers = [.containers[0]])' | kubectl create -f -
daemonsets:
- misses: ["sed 's/replicas: 1/replicas: 3/' agent.yaml | kubectl apply -f -"]
  other: kubectl delete deployment agent; grep -v replicas agent.yaml | sed s/Deployment/DaemonSet/ | kubectl create -f -
- misses: ["kubectl taint node simulated-2 lesson/gpu:NoSchedule"]
  other: kubectl taint node simulated-2 lesson/gpu=yes:NoExecute
- misses:
  - kubectl taint node simulated-2 lesson/gpu-
  - |
    kubectl taint node simulated-2 lesson/gpu=yes:NoExecute; template ds/agent 'tolerations: [{key: lesson/gpu, operator: Exists, effect: NoSchedule}]'
  other: |
    template ds/agent 'tolerations: [{operator: Exists}]'
security-contexts:
- misses:
  - |
    kubectl apply -f app.yaml; template deploy/app 'securityContext: {runAsGroup: 1000}'
  other: |
    template deploy/app 'securityContext: {runAsUser: 1000}'
- misses:
  - |
    template deploy/app 'containers: [{name: app, securityContext: {readOnlyRootFilesystem: true}}]'
  - |
    template deploy/app 'volumes: [{name: t, emptyDir: {medium: Memory}}], containers: [{name: app, securityContext: {readOnlyRootFilesystem: false}, volumeMounts: [{name: t, mountPath: /tmp}]}]'
  other: |
    template deploy/app 'containers: [{name: app, securityContext: {readOnlyRootFilesystem: true}}]'
- misses:
  - |
    kubectl label namespace lesson-security-contexts pod-security.kubernetes.io/enforce=baseline
    template deploy/app 'securityContext: {runAsNonRoot: true}, containers: [{name: app, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]'
  other: |
    kubectl label namespace lesson-security-contexts pod-security.kubernetes.io/enforce=restricted --overwrite
    template deploy/app 'securityContext: {seccompProfile: {type: RuntimeDefault}}'
kustomize:
- misses: [kubectl create configmap settings --from-literal=COLOR=blue; kubectl apply -f base/deployment.yaml]
  other: kubectl kustomize base | kubectl apply -f -
- misses:
  - |
    echo 'images: [{name: web, newTag: "2"}]' >> staging/kustomization.yaml; kubectl apply -k staging; kubectl scale deploy/web --replicas=3
  other: |
    echo "patches: [{target: {kind: Deployment}, patch: '[{op: replace, path: /spec/replicas, value: 3}]'}]" >> staging/kustomization.yaml
    kubectl apply -k staging; kubectl apply -k base
- misses:
  - |
    for each in $(kubectl get configmaps -o name | grep settings-); do kubectl patch $each -p 'data: {COLOR: green}'; done
  - sed -i s/blue/green/ base/kustomization.yaml; kubectl apply -k base
  other: |
    for each in $(kubectl get configmaps -o name | grep settings-); do kubectl patch $each -p 'data: {COLOR: blue}'; done
    kubectl apply -k base; kubectl kustomize staging | kubectl apply -f -
crds:
- misses: [kubectl apply -f crd.yaml --dry-run=server]
  other: kubectl create -f crd.yaml
- misses:
  - |
    { cat nightly.yaml; echo 'spec: {database: shop, copies: 1}'; } | kubectl apply -f -
  other: |
    kubectl patch backup nightly --type=merge -p 'spec: {copies: 7}'
- misses:
  - |
    echo '                minimum: 0' >> crd.yaml; kubectl apply -f crd.yaml
  - kubectl delete backup nightly
  other: |
    echo '                exclusiveMinimum: true' >> crd.yaml; kubectl apply -f crd.yaml
    { cat nightly.yaml; echo 'spec: {database: shop, copies: 1}'; } | kubectl create -f -
ckad-practice:
- misses:
  - |
    tidy() { kubectl create cronjob tidy --schedule='30 3 * * *' "$@"; kubectl patch cronjob tidy -p 'spec: {concurrencyPolicy: Forbid}'; }
    tidy --image=busybox:1.37 -- sh -c 'echo date'
  - kubectl delete cronjob tidy; tidy --image=mybusybox:1.37 -- date
  - |
    kubectl delete cronjob tidy
    kubectl create cronjob tidy --image=busybox:1.37 --schedule='30 3 * * 1' -- sh -c date
    kubectl patch cronjob tidy -p 'spec: {concurrencyPolicy: Replace}'
  other: |
    kubectl patch cronjob tidy -p 'spec: {schedule: "30 03 * * *", concurrencyPolicy: Forbid}'
- misses:
  - |
    pod banner 'containers: [{name: a, image: "nginx:1.27", lifecycle: {postStart: {exec: {command: [sh, -c, "echo open > /usr/share/nginx/html/index.html"]}}}}]'
  - |
    pod banner 'initContainers: [{name: i, image: "nginx:1.27", command: [sh, -c, "echo open > /usr/share/nginx/html/index.html"]}], containers: [{name: a, image: "nginx:1.27"}]'
  other: |
    mounts='volumeMounts: [{name: v, mountPath: /usr/share/nginx/html}]'
    pod banner "volumes: [{name: v}], initContainers: [{name: i, image: alpine, args: [sh, -c, 'printf open > /usr/share/nginx/html/index.html'], $mounts}], containers: [{name: a, image: 'nginx:1.27', $mounts}]"
- misses:
  - |
    claim() { echo "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: archive}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: $1}}}}" | kubectl apply -f -; }
    claim 2G; pod archiver 'volumes: [{name: archive}], containers: [{name: a, image: "nginx:1.27", volumeMounts: [{name: archive, mountPath: /archive}]}]'
  other: |
    kubectl delete pvc archive; claim 2048Mi
    pod archiver 'volumes: [{name: v, persistentVolumeClaim: {claimName: archive}}], containers: [{name: a, image: "nginx:1.27", volumeMounts: [{name: v, mountPath: /archive/}]}]'
- misses:
  - |
    kubectl set image deployment/billing billing=billing:1; kubectl patch deployment billing -p 'spec: {strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}}'
  other: |
    kubectl set image deployment/billing billing=billing:1.8.3; kubectl patch deployment billing -p 'spec: {strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0%}}}'
- misses: ["kubectl create deployment search-canary --image=search:2; kubectl scale deployment search --replicas=3"]
  other: |
    kubectl delete deployment search-canary
    kubectl get deployment search -o json | jq '.metadata = {name: "search-canary"} | .spec.replicas = 1' | sed 's/stable/new/; s/search:1/search:2/' | kubectl create -f -
- misses:
  - |
    sed -i 's/v1beta1/v1/; s/^  name: reports/  name: eu-reports/' reports/cronjob.yaml; kubectl apply -f reports/cronjob.yaml
  other: |
    sed -i s/eu-reports/reports/ reports/cronjob.yaml; echo 'namePrefix: "eu-"' >> reports/kustomization.yaml; kubectl kustomize reports | kubectl apply -f -
- misses:
  - |
    template deploy/portal 'containers: [{name: portal, readinessProbe: {httpGet: {port: 8080}}, livenessProbe: {tcpSocket: {port: 80}, initialDelaySeconds: 20}}]'
  other: |
    template deploy/portal 'containers: [{name: portal, ports: [{name: http, containerPort: 80}], readinessProbe: {httpGet: {port: http}}, livenessProbe: {tcpSocket: {port: http}, periodSeconds: 20}}]'
- misses:
  - kubectl set image deployment/mailer mailer=alpine; kubectl set env deployment/mailer QUEUE=outbox
  - kubectl set env deployment/mailer QUEUE=Outbox; kubectl set image deployment/mailer mailer=busybox:1.37
  other: |
    kubectl create configmap mail --from-literal=QUEUE=outbox; kubectl set env deployment/mailer QUEUE-; kubectl set env deployment/mailer --from=configmap/mail
- misses:
  - |
    kubectl create configmap orders --from-literal=CURRENCY=JPY; kubectl create secret generic orders --from-literal=TOKEN=tiller
    kubectl set env deployment/orders CURRENCY=JPY TOKEN=tiller
  other: |
    template deploy/orders 'containers: [{name: orders, env: null, envFrom: [{secretRef: {name: orders}}, {configMapRef: {name: orders}}]}]'
- misses: ["kubectl set resources deployment thumbnails --requests=cpu=250m,memory=128M --limits=memory=256M"]
  other: kubectl set resources deployment thumbnails --requests=cpu=0.25,memory=134217728 --limits=cpu=1,memory=0.25Gi
- misses:
  - kubectl create serviceaccount auditor; kubectl create rolebinding a --clusterrole=view --serviceaccount=default:auditor
  - kubectl create rolebinding b --clusterrole=edit --serviceaccount=lesson-ckad-practice:auditor
  other: kubectl delete rolebinding b; kubectl create rolebinding c --clusterrole=view --serviceaccount=lesson-ckad-practice:auditor
- misses:
  - |
    pod vault 'containers: [{name: a, image: "busybx:1.37", args: [sleep, "86400"], securityContext: {runAsUser: 2000, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]'
  - |
    pod vault 'containers: [{name: a, image: "alpine", args: [sleep, "86400"], securityContext: {runAsUser: 2000, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]'
  - |
    pod vault 'containers: [{name: a, image: "busybox:1.37", args: [sleep, "8640"], securityContext: {runAsUser: 2000, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]'
  - |
    pod vault 'securityContext: {runAsUser: 2000}, containers: [{name: a, image: "busybox:1.37", args: [sleep, "86400"], securityContext: {runAsUser: 0, capabilities: {drop: [ALL]}}}]'
  other: |
    pod vault 'securityContext: {runAsUser: 2000}, containers: [{name: a, image: "busybox:1.37", args: [sleep, "86400"], securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]'
- misses: [kubectl set selector service catalog app=catalog]
  other: kubectl delete service catalog; kubectl expose deployment catalog --port=80
- misses:
  - kubectl expose pod docs --name=manual; kubectl create ingress a --rule=docs.localhost/manual=manual:8080
  - kubectl create ingress b --rule='docs.localhost/*=manual:8080'
  other: kubectl delete ingress a b; kubectl create ingress c --rule='docs.localhost/manual/*=manual:8080'
- misses:
  - |
    policy() { echo "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: a}, spec: {$1}}" | kubectl apply -f -; }
    policy 'podSelector: {matchLabels: {app: ledger}}, ingress: [{from: [{podSelector: {matchLabels: {role: cashier}}}]}, {ports: [{port: 80}]}]'
  - |
    policy 'podSelector: {}, ingress: [{from: [{podSelector: {matchLabels: {app: cashier}}}], ports: [{port: 80}]}]'
  other: |
    policy 'podSelector: {matchLabels: {app: ledger}}, ingress: [{from: [{podSelector: {matchExpressions: [{key: role, operator: In, values: [cashier]}]}}], ports: [{port: 80, protocol: TCP}]}]'
