# Templates, access control, directories, editing and Kustomize.
kubectl create deploy web --image=web:1 --port=80 --replicas=2
kubectl run one --image=a --port=80 --expose --annotations=a=b --privileged
kubectl run two --image=a --port=80 --expose -l a=b --dry-run=client -o yaml
kubectl run two --image=a --expose
kubectl run two --image=a --overrides='{"spec":{"nodeName":"n"}}' --dry-run=client -o yaml
kubectl get pods -o go-template --template '{{range .items}}{{.metadata.name}}{{"\n"}}{{end}}'
kubectl get svc one --template='{{(index .spec.ports 0).port}} {{.no.such}} {{.spec.selector}} {{len .spec.ports}} {{"}}"}}'
kubectl get pods -o go-template='{{range $i, $p := .items -}} {{if eq $i 0}}a{{else if and (gt $i 1) $.kind}}{{break}}{{else}}c{{end}} {{- /* x */ -}} {{with .spec.nodeName}}{{. | printf "%-14s|%q %03d" "a" "b" 4}}{{end}}{{end}}'
kubectl get pod one --template='{{$n := 1}}{{range .no}}x{{else}}{{$n = 2}}{{end}}{{print $n 3 "a" 4}}{{println (exists . "spec") (not 1) (or 0 `b`) (slice "abc" 1)}}{{printf "%s %s %.1f %d" .no .spec.priority 2.25}}'
kubectl get pod one --template='{{range .a}}'; kubectl get pod one --template='{{.a-b}}'; kubectl get pod one --template='{{upper .}}'; kubectl get pod one -o go-template
echo '{{.kind}}' > t; kubectl get pod one -o go-template-file=t; kubectl get pod one -o jsonpath-as-json='{.metadata.labels}'
printf 'NAME NODE\nmetadata.name spec.nodeName\n' > t; kubectl get pods -o custom-columns-file=t
kubectl get pods -o jsonpath='{.items[].metadata.name}'; kubectl get pods --show-kind; kubectl get --raw /healthz
kubectl create secret docker-registry pull --docker-username=u --docker-password=p --docker-email=e@example.com
kubectl get secret pull -o go-template='{{range $k,$v := .data}}{{$k}} {{$v|base64decode}}{{end}}'
kubectl create secret tls s --cert=t --key=t; kubectl create secret tls s --cert=no --key=t; kubectl create secret docker-registry s
kubectl create quota q --hard=pods=30,services=10; kubectl create quota r --hard=cpu=0.5 --scopes=Terminating --dry-run=client -o yaml
kubectl describe quota q; kubectl create quota q
kubectl create pdb b --selector=app=web --min-available=50% --dry-run=client -o yaml; kubectl create pdb b --selector=a=b
kubectl create priorityclass p --value=5 --description=d --dry-run=client -o yaml
kubectl create role r --verb=get,list --resource=po,deploy,pods/log -o yaml; kubectl describe role r; kubectl create role r --verb=read --resource=po
kubectl create role x --verb=get --resource=qqq; kubectl create role x --verb=get
kubectl create clusterrole c --verb=get --resource=nodes --resource-name=a --non-resource-url=/logs; kubectl describe clusterrole c view
kubectl create clusterrole d --aggregation-rule=a=b --dry-run=client -o yaml
kubectl create sa s; kubectl describe sa s; kubectl create token missing
kubectl create rolebinding b --role=r --serviceaccount=default:s --user=u --group=g -o yaml; kubectl describe rolebinding b
kubectl create clusterrolebinding b --clusterrole=c --user=u --dry-run=client -o yaml; kubectl create rolebinding x --role=r --serviceaccount=s
kubectl auth can-i get pods; kubectl auth can-i read nodes; kubectl auth can-i get /healthz; kubectl auth whoami; kubectl auth can-i --list
kubectl auth can-i list deploy --as=system:serviceaccount:default:s; kubectl auth can-i delete pods --as=u
kubectl get pods --as=u; kubectl auth can-i --list --as=u; kubectl --as u get secrets
kubectl label pod one --list; kubectl annotate pod one --list
kubectl set env deploy/web A=1 --prefix=P_; kubectl set env deploy/web --from=secret/pull; kubectl set env deploy/web --list
kubectl set serviceaccount deploy web s; kubectl set selector svc one a=b
kubectl set image deploy/web web=web:2 --record
kubectl scale deploy web --current-replicas=5 --replicas=1; kubectl scale deploy web --current-replicas=2 --replicas=1
echo 'spec: {replicas: 2}' > t; kubectl patch deploy web --subresource=scale --type=merge --patch-file t
kubectl get deploy web --subresource=status; kubectl get deploy web --subresource=scale
kubectl wait --for=condition=Ready --for=create pod/one
kubectl api-resources --verbs=list,get -o name; kubectl api-resources -o wide --api-group=apps --sort-by=kind
KUBE_EDITOR='sed -i s/web:2/web:3/' kubectl edit deploy web; KUBE_EDITOR=true kubectl edit svc/one; kubectl edit pod missing
mkdir -p d/e; kubectl create cm a --dry-run=client -o yaml > d/a.yaml; kubectl create cm b --dry-run=client -o yaml > d/e/b.yml; echo x > d/x
kubectl apply -f d/; kubectl apply -R -f d; kubectl get -f d -o name; kubectl apply view-last-applied cm a; kubectl diff -f d
echo 'data: {a: b}' >> d/a.yaml; kubectl diff -f d | tail -n +4
kubectl delete -f d; kubectl apply --server-side -f d; kubectl create cm all --from-file=d --from-file=d/e/b.yml
kubectl create deploy app --image=app:1 --dry-run=client -o yaml > d/app.yaml; kubectl create svc clusterip app --tcp=80 --dry-run=client -o yaml > d/svc.yaml
cat > d/kustomization.yaml <<'EOF'
resources: [app.yaml, svc.yaml]
secretGenerator: [{name: pass, literals: [a=b]}]
configMapGenerator: [{name: conf, files: [x]}]
patches:
- patch: "{apiVersion: apps/v1, kind: Deployment, metadata: {name: app}, spec: {template: {spec: {containers: [{name: app, envFrom: [{secretRef: {name: pass}}]}]}}}}"
EOF
mkdir o; echo '{resources: [../d], namePrefix: dev-, namespace: default, commonAnnotations: {a: b}, labels: [{pairs: {c: d}, includeSelectors: true}], images: [{name: app, newTag: "2"}], replicas: [{name: app, count: 2}]}' > o/kustomization.yaml
kubectl kustomize o; kubectl apply -k o; kubectl delete -k o
kubectl create -f - <<'EOF'
{apiVersion: v1, kind: LimitRange, metadata: {name: l}, spec: {limits: [{type: Container, max: {memory: 1Gi}}]}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: v}, spec: {storageClassName: m, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /a},
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: In, values: [linux]}]}]}}}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: m}, provisioner: example.com/m}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {serviceName: db, selector: {matchLabels: {a: db}}, template: {metadata: {labels: {a: db}}, spec: {containers: [{name: a, image: a}]}},
  volumeClaimTemplates: [{metadata: {name: d}, spec: {storageClassName: m, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: p}, spec: {podSelector: {}, policyTypes: [Ingress, Egress],
  ingress: [{}, {ports: [{port: 80}], from: [{podSelector: {matchLabels: {a: b}}, namespaceSelector: {}}, {ipBlock: {cidr: 10.0.0.0/8}}]}]}}
EOF
kubectl describe limitrange; kubectl describe netpol; kubectl describe pv,pvc,sc,sts
kubectl config set-cluster c --server=https://example.com; kubectl config set-credentials u --token=t; kubectl config set-context x --cluster=c --user=u --namespace=n
kubectl config use-context no; kubectl config use-context x; kubectl config rename-context x z; kubectl config current-context; kubectl config get-contexts z
kubectl config set-context --current --namespace=m; kubectl config view --minify; kubectl config unset users.u
