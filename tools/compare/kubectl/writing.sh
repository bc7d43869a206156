# The commands that write, with their variants and mistakes.
kubectl create ns a --dry-run=client -o yaml
kubectl create ns a --dry-run=server
kubectl create ns a --dry-run
kubectl create ns a --dry-run=maybe
kubectl create ns default
kubectl create ns A
kubectl create ns
kubectl create
kubectl create sa robot -o name; kubectl create sa robot
kubectl create deployment web
kubectl create deployment --image=a
kubectl create deploy web --image=registry.test/app:1 --image=b@sha256:00 -r 0 -n x --dry-run=client -o yaml
kubectl create deploy web --image=web:1 --port=80 --replicas=2 -- run --fast
kubectl create deploy web --image=web:1
kubectl create deploy Web --image=web:1
kubectl create deploy web --image=web:1 --replicas=two
kubectl create deploy web --image=web:1 -n missing
echo 'A=1' > a.env; echo '# comment' >> a.env; echo 'B=x=y' >> a.env
kubectl create cm c1 --from-env-file=a.env -o yaml
kubectl create cm c2 --from-file=a.env --from-file=other=a.env --from-literal=e= --dry-run=client -o yaml
kubectl create cm c3 --from-literal=a
kubectl create cm c3 --from-literal='a b=c'
kubectl create cm c3 --from-literal=a=1 --from-literal=a=2
kubectl create cm c3 --from-file=missing
kubectl create cm c1
kubectl create secret generic s --from-file=a.env --type=example.com/x -o yaml
kubectl create secret generic s
kubectl create secret generic t --from-literal=a=1 --from-literal=a=2
kubectl create secret generic t --from-literal='a b=c'
kubectl create service clusterip s1 --tcp=80:8080,443 --dry-run=client -o yaml
kubectl create service clusterip s2 --clusterip=None
kubectl create svc nodeport s3 --tcp=80:http --node-port=30080
kubectl create service loadbalancer s4 --tcp=80
kubectl create service loadbalancer s4 --tcp=80
kubectl create service clusterip s5
kubectl create service externalname s6
kubectl create ingress i --rule='a.test/x*=s1:80,tls' --rule='b.test/=s1:80,tls=c' --rule='c.test/=s1:80,tls=c' --annotation=a=b --dry-run=client -o yaml
kubectl create ingress i --rule=a.test=s1:80
kubectl create ingress i
kubectl create job j --image=a --dry-run=client -o yaml -- echo 1
kubectl create job j --image=a
kubectl create job j
kubectl create job j2 --from=deploy/web
kubectl create cronjob c --image=a --schedule='0 0 1 1 *' --restart=Never --dry-run=client -o yaml
kubectl create cronjob c --image=a --schedule=never
kubectl create cronjob c
kubectl run p --image=a --restart=Never --command --image-pull-policy=Never --env=E= --dry-run=client -o yaml -- sh -c 'a b'
kubectl run p --image=a --port=80 -n default
kubectl run p
kubectl run --image=a
kubectl run q --image=UPPER
kubectl run q --image=a --restart=no
kubectl run q --image=a --env=x
kubectl run q --image=a --image-pull-policy=no
kubectl run q --image=a -l x
kubectl expose deploy web --dry-run=client -o yaml
kubectl expose deploy web --type=NodePort --name=n --port=81 --target-port=http --protocol=UDP -l a=b --selector=c=d --session-affinity=ClientIP
kubectl expose deploy web --type=nodeport
kubectl expose pod p --cluster-ip=None; kubectl expose pod p
kubectl expose svc s3 --name=copy --port=1,2
kubectl expose cm c1
kubectl expose deploy missing --port=80
kubectl expose deploy
kubectl scale deploy/web --replicas=3 --dry-run=client
kubectl scale deploy/web --replicas=3 --dry-run=server
kubectl scale deploy --all --replicas=3
kubectl scale deploy/web
kubectl scale deploy/web --replicas=-1
kubectl scale deploy/missing --replicas=1
kubectl scale pod/p --replicas=1
kubectl scale --replicas=1
kubectl autoscale deploy web --max=3 --cpu=500 --memory=70% --dry-run=client -o yaml
kubectl autoscale deploy web --max=3 --min=3 --cpu-percent=80
kubectl autoscale deploy web
kubectl autoscale deploy web --max=1 --min=2
kubectl autoscale deploy web --max=3 --cpu=x
kubectl autoscale pod p --max=3
kubectl delete hpa --all
kubectl set image deploy/web '*=web:2' --dry-run=client -o yaml
kubectl set image deploy web web=web:1
kubectl set image deploy web web=web:2
kubectl set image pod/p p=b
kubectl set image deploy web
kubectl set image deploy web web:2
kubectl set image svc/p a=b
kubectl set image job/j j=b
kubectl set env deploy/web A=1 B=2 C=
kubectl set env deploy/web A- B=3 -e D=4
kubectl set env deploy/web B=3
kubectl set env deploy/web --from=secret/s --prefix=S_
kubectl set env deploy/web X=1 -c wrong
kubectl set resources deploy/web --limits=cpu=1,memory=1Gi -c web
kubectl set resources deploy/web --requests=cpu=2
kubectl set resources deploy/web --requests=cpu=lots
kubectl set resources deploy/web --requests=cpu=1 -c wrong
kubectl set resources deploy/web
kubectl rollout history deploy/web --revision=2
kubectl rollout history deploy/web --revision=99
kubectl rollout undo deploy/web --to-revision=1 --dry-run=client
kubectl rollout undo deploy/web --to-revision=99
kubectl rollout undo deploy/web --to-revision=2; kubectl rollout history deploy
kubectl rollout pause deploy/web; kubectl rollout pause deploy/web
kubectl rollout undo deploy/web; kubectl rollout restart deploy/web
kubectl rollout resume deploy/web; kubectl rollout resume deploy/web
kubectl rollout restart pod/p; kubectl rollout pause pod/p; kubectl rollout history pod/p; kubectl rollout undo pod/p
kubectl rollout restart deploy/missing
kubectl label pods --all a=b c=d
kubectl label pod p a=b; kubectl label pod p a- x-; kubectl label pod p c- e=f
kubectl label pod p g=h --dry-run=client -o yaml
kubectl label pod p 'a=b c'
kubectl label pod p 'a b=c'
kubectl label pod p
kubectl label a=b
kubectl label pod a=b p
kubectl annotate pod p a='b c=d'; kubectl annotate pod p a=e; kubectl annotate pod p a=e --overwrite; kubectl annotate pod p a- z-
kubectl patch deploy web --type=json -p '[{"op":"replace","path":"/spec/replicas","value":2}]'
kubectl patch deploy web --type merge -p 'spec: {replicas: 2}'
kubectl patch deploy web -p '{"spec":{"template":{"spec":{"containers":[{"name":"web","image":"x"}]}}}}' --dry-run=client -o yaml
kubectl patch deploy web -p '{"spec":{"replica":2}}'
kubectl patch deploy web -p '{"spec":{"replicas":"x"}}'
kubectl patch deploy web -p '{"spec":'
kubectl patch deploy web --type=json -p '[{"op":"remove","path":"/x"}]'
kubectl patch deploy web --type=x -p '{}'
kubectl patch deploy web
kubectl get pod p -o json | kubectl patch --local -f - -o json --type=json -p '[{"op":"remove","path":"/status"},{"op":"remove","path":"/spec/nodeName"}]' | kubectl replace --force -f -
kubectl get cm c1 -o yaml | kubectl replace -f -
cat > v1.yaml <<'EOF'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, labels: {old: x}, finalizers: [example.com/a]}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - {name: a, image: a, env: [{name: X, value: "1"}, {name: Z, value: "2"}], args: [a, b]}
      - {name: b, image: b}
      volumes: [{name: v, emptyDir: {}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector: {matchLabels: {app: agent}}
  template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: a, image: "a:1"}]}}
---
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Pod, metadata: {name: lone}, spec: {nodeName: simulated-3, containers: [{name: a, image: a}], volumes: [{name: v, emptyDir: {}}]}}
- {apiVersion: v1, kind: Service, metadata: {name: db}, spec: {ports: [{port: 1, name: a}, {port: 2, name: b}]}}
EOF
cat > v2.yaml <<'EOF'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, labels: {new: x}, finalizers: [example.com/b]}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - {name: c, image: c}
      - {name: a, image: a, env: [{name: Z, value: "3"}], args: [b]}
      volumes: [{name: v, configMap: {name: c1}}]
---
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {ports: [{port: 2, name: b}]}}
EOF
kubectl apply -f v1.yaml --dry-run=client -o yaml
kubectl apply -f v1.yaml
kubectl apply -f v1.yaml
kubectl set env sts/db OTHER=1 -c a
kubectl apply -f v2.yaml --dry-run=server
kubectl apply -f v2.yaml --dry-run=client -o yaml
kubectl apply -f v2.yaml
kubectl apply -f . -l new=x
kubectl create -f v2.yaml
kubectl rollout status sts/db; kubectl rollout history sts/db; kubectl rollout history sts/db --revision=1
kubectl rollout undo sts/db --to-revision=1
kubectl rollout undo ds/agent; kubectl set image ds/agent a=a:2; kubectl rollout undo ds/agent
kubectl get deploy web -o yaml > web.yaml; kubectl apply -f web.yaml
kubectl apply -f - <<< '{apiVersion: v1, kind: Pod, metadata: {name: lone}, spec: {containers: [{name: b, image: a}]}}'
kubectl apply -f - <<< '{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {port: 1}}'
kubectl apply -f - <<< '{apiVersion: v1, kind: Deployment, metadata: {name: a}}'
kubectl apply -f - <<< '{apiVersion: apps/v1, kind: Deployment, metadata: {name: a}}'
kubectl apply -f - <<< '{apiVersion: v1, kind: pod, metadata: {name: a}}'
kubectl apply -f - <<< '{apiVersion: v1, kind: Pod}'
kubectl apply -f - <<< '{apiVersion: v1, kind: Pod, metadata: {generateName: a}}'
kubectl apply -f - <<< 'metadata: {name: a}'
kubectl apply -f - <<< 'kind: Pod'
kubectl apply -f - <<< 'just text'
kubectl apply -f - <<< ''
kubectl apply -f - <<< 'a: [b'
kubectl apply -f - <<< 'a: b
	c: d'
kubectl apply -f - <<< 'a:
  b: 1
 c: 2'
kubectl apply -f - <<< 'apiVersion: v1
kind: ConfigMap
metadata: {name: a, labels: {version: 1}}'
kubectl apply -f - <<< 'apiVersion: v1
kind: ConfigMap
metadata: {name: a}
data: {port: 80}'
kubectl apply -n default -f - <<< '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "b"}}'
kubectl apply --validate=warn -f - <<< '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "x": 1, "y": 2}'
kubectl create --save-config -f - <<< '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "a-"}}'
kubectl apply
kubectl apply web.yaml
kubectl apply -f web.yaml v1.yaml
kubectl taint node simulated-1 a=b:NoSchedule c:PreferNoSchedule; kubectl taint node simulated-1 a=c:NoSchedule
kubectl taint node simulated-1 a=c:NoSchedule --overwrite
kubectl taint node simulated-1 a- ; kubectl taint node simulated-1 c:PreferNoSchedule-; kubectl taint node simulated-1 c-
kubectl taint nodes --all x:NoSchedule --dry-run=client -o name
kubectl taint node simulated-1 a=b
kubectl taint node simulated-1 a=b:Never
kubectl taint pod p a:NoSchedule
kubectl taint simulated-1 a:NoSchedule
kubectl taint node a:NoSchedule
kubectl cordon simulated-1 --dry-run=client; kubectl uncordon simulated-1
kubectl cordon missing
kubectl cordon node simulated-1
kubectl cordon
kubectl drain simulated-3 --force --delete-emptydir-data
kubectl drain simulated-3 --force --ignore-daemonsets
kubectl drain simulated-3 --delete-emptydir-data --ignore-daemonsets --pod-selector='!app,!run'
kubectl drain simulated-3 --force --delete-emptydir-data --ignore-daemonsets --pod-selector=app=web --dry-run=server # in any order
kubectl drain simulated-3 --force --delete-emptydir-data --ignore-daemonsets --pod-selector='!app,!run' --grace-period=1 # in any order
kubectl delete pod p --dry-run=client; kubectl delete pod p --dry-run=server
kubectl delete pod p --force --grace-period=0
kubectl delete pod missing; kubectl delete pod missing --ignore-not-found; kubectl delete pod -l x=y
kubectl delete deploy web --cascade=orphan -o name
kubectl delete cm/c1 secret/s svc/missing --wait=false
kubectl delete sts db --timeout=1s
kubectl delete -f v2.yaml --wait=false; kubectl delete -f v2.yaml --wait=false
kubectl delete node simulated-3 -n default
kubectl delete
kubectl delete pod --all -l a=b
