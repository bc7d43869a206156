# What a learner types in the first hours, including the usual mistakes. The test suite runs this script.
cat > rules.yaml <<'EOF'
pods:
- {image: "web:broken", waiting: ImagePullBackOff}
- {image: "crash:1", runsFor: 1s, exitCode: 1, logs: "no database\n"}
- {labels: {app: web}, readyAfter: 1s, logs: "started\nlistening\n", cpu: 150m, memory: 64Mi}
EOF
kubectl -n kube-system create configmap simulated-pods --from-file=rules.yaml
kubectl get nodes -o wide
kubectl get pods
kubectl get pod missing
kubectl get podz
kubectl explain pod.spec.containers.ports
kubectl run single --image=nginx:1.27 --port=80 --env=A=b -l tier=test -- sleep 100
kubectl run single --image=nginx
kubectl run Bad_Name --image=nginx
kubectl run crash --image=crash:1
kubectl create deployment web --image=web:1 --replicas=3 --port=8080 --dry-run=client -o yaml > web.yaml; cat web.yaml
kubectl apply -f web.yaml
kubectl apply -f web.yaml
kubectl get all
kubectl get pods -A -o wide --show-labels --sort-by=.spec.nodeName
kubectl get pod single -o yaml
kubectl get deploy web -o json
kubectl get pods -l app=web -o jsonpath='{range .items[*]}{.metadata.name}{"\t"}{.status.podIP}{"\n"}{end}'
kubectl get pods -o custom-columns=NAME:.metadata.name,NODE:.spec.nodeName,X:.x
kubectl describe pod single
kubectl describe pod crash
kubectl logs crash --previous
kubectl logs deploy/web --tail=1
kubectl scale deployment web --replicas=4 && kubectl get pods -l app=web -w
kubectl set image deployment/web web=web:2 && kubectl rollout status deployment/web
kubectl annotate deployment web kubernetes.io/change-cause="version 2"
kubectl set image deployment/web wrong=web:3
kubectl set image deployment/web web=web:broken
kubectl describe deployment web
kubectl rollout history deployment/web
kubectl rollout undo deployment/web
kubectl rollout restart deployment web
kubectl describe replicaset -l app=web
kubectl expose deployment web --port=80 --target-port=8080
kubectl expose pod crash
kubectl describe service web
kubectl describe endpointslices -l kubernetes.io/service-name=web
kubectl create ingress web --rule='shop.test/*=web:80' --rule=shop.test/api=api:http
kubectl describe ingress web
kubectl create configmap settings --from-literal=COLOR=青 --from-literal=SIZE=2 -o yaml
kubectl create secret generic db --from-literal=password=s3cret
kubectl get secret db -o jsonpath='{.data.password}' | base64 -d
kubectl describe configmap/settings secret/db
# One key only: kubectl adds several in a random order.
kubectl create configmap color --from-literal=COLOR=red
kubectl set env deployment/web --from=configmap/color
kubectl set resources deployment web --requests=cpu=0.1 --limits=memory=128Mi
kubectl autoscale deployment web --min=2 --max=5 --cpu=50%
kubectl top pods -l app=web; kubectl top nodes
kubectl describe hpa web
kubectl label pod single tier=live
kubectl label pod single tier=live --overwrite
kubectl patch service web -p '{"spec":{"selector":{"app":"other"}}}'
kubectl taint nodes simulated-1 gpu=yes:NoSchedule
kubectl cordon simulated-1
kubectl describe node simulated-1
kubectl apply -f - <<EOF
apiVersion: v1
kind: Pod
metadata:
  name: typo
spec:
  containers:
  - name: a
    imagee: nginx
EOF
kubectl apply -f - <<EOF
apiVersion: v1
kind: Pod
metadata:
  name: indented
   labels: {a: b}
EOF
kubectl apply -f missing.yaml
kubectl create namespace shop && kubectl describe namespace shop
kubectl delete pods
kubectl delete pod -l app=web
kubectl delete -f web.yaml
kubectl drain simulated-2
kubectl drain simulated-2 --force --ignore-daemonsets # in any order
kubectl uncordon simulated-2
