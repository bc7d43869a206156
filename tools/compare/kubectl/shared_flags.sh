# Dry runs, and flags that all commands share.
kubectl create deploy web --image=a
kubectl patch deploy web -p '{"spec":{"replicas":2}}' --dry-run=client; kubectl patch deploy web -p '{"spec":{"replicas":2}}' --dry-run=server
kubectl label deploy web a=b --dry-run=server; kubectl set image deploy/web a=b --dry-run=server
kubectl expose deploy web --port=80 --dry-run=server -n default -o yaml
kubectl -n kube-system get svc; kubectl --namespace=kube-system describe svc kube-dns
kubectl get deploy web -o wide -L app --show-labels; kubectl get cm,secret
kubectl get pod -o jsonpath='{.items[0].metadata.name}{"\n"}' -l app=web
kubectl scale deploy web --replicas=2 -o yaml
kubectl set env deploy/web A=1 --dry-run=client -o yaml
kubectl delete all --all
