# Each sequence begins with `## TITLE`. All use the functions and the two pods of the first.
## a server and a sleeping pod run
B=busybox:1.35 N=nginx:1.22.1 C='.status.containerStatuses[0]'
# pod NAME IMAGE CONTAINER-FIELDS SPEC-FIELDS
pod() { echo "{apiVersion: v1, kind: Pod, metadata: {name: $1, labels: {run: $1}}, spec: {containers: [{name: main, image: '$2', $3}], $4}}" | kubectl create -f - >/dev/null; }
await() { kubectl wait pod/$1 --for="jsonpath={$2}${3:+=$3}" --timeout=60s >/dev/null; }
ready() { kubectl wait pod "$@" --for=condition=Ready --timeout=60s >/dev/null; }
field() { kubectl get pod $1 -o "jsonpath=$2"; echo; }
state() { kubectl get pod $1 --no-headers | awk '{print $2, $3}'; }
ended() { await $1 $C.state.terminated.reason; field $1 "{$C.state.terminated.reason} {$C.state.terminated.exitCode}"; }
once() { pod $1 $B "$2" "restartPolicy: Never, $3"; ended $1; kubectl logs $1; }
event() { for i in $(seq 30); do kubectl get events --field-selector involvedObject.name=$1,reason=$2 -o jsonpath='{range .items[*]}{.message}{"\n"}{end}' | sort -u | grep "${3:-.}" && break; sleep 1; done; }
drop() { kubectl delete pod "$@" --now --wait=false >/dev/null; }
box() { kubectl exec box -- sh -c "exec 2>&1; $1"; }
kubectl run box --image=$B -- sleep 3600; kubectl run web --image=$N --restart=Never; kubectl expose pod web --port=80
ready box web; state box; state web
## a command completes
once hello 'command: [echo, hello, world]'; state hello
## a command fails
once fails 'args: [sh, -c, "echo before; exit 3"]'; await fails .status.phase Failed; state fails
## the default shell ends without input
once empty ''
## a missing file
once absent 'args: [ls, /notexist]'
## a missing program
pod noprog $B 'args: [notexist]' 'restartPolicy: Never'; ended noprog
field noprog "{$C.state.terminated.message}" | grep -o 'exec: .*PATH'
## a command in one word
pod oneword $B 'command: ["/bin/sleep 10"]' 'restartPolicy: Never'; ended oneword
## a missing program in a script
once nocurl 'args: [sh, -c, "curl web"]'
## a crash loop
kubectl run crash --image=$B -- sh -c 'echo run; exit 1'; event crash BackOff | cut -d'(' -f1
field crash "{.status.phase} {$C.lastState.terminated.exitCode} {$C.ready}"; kubectl logs crash; drop crash
## OnFailure keeps an emptyDir but not the root file system
pod retry $B 'args: [sh, -c, "ls /tmp /v; test -e /v/a || { touch /v/a /tmp/b; exit 1; }"], volumeMounts: [{name: v, mountPath: /v}]' 'restartPolicy: OnFailure, volumes: [{name: v}]'
await retry .status.phase Succeeded; field retry "{$C.restartCount}"; kubectl logs retry
## an image that is not on the node
pod never nginx:1.91 'imagePullPolicy: Never'; await never $C.state.waiting.reason ErrImageNeverPull; kubectl logs never
drop never
## an invalid image name
pod upper NGINX; await upper $C.state.waiting.reason InvalidImageName; state upper; drop upper
## a termination message
once message 'args: [sh, -c, "echo gone > /dev/termination-log"]'; field message "{$C.state.terminated.message}"
## the log as termination message
once fallback 'args: [sh, -c, "echo why; exit 2"], terminationMessagePolicy: FallbackToLogsOnError'; field fallback "{$C.state.terminated.message}"
## variables in arguments
once vars 'args: [echo, "$(A)", "$(B)", "$(Z)", "$A"], env: [{name: A, value: a}, {name: B, value: "$(A)b"}]'
## variables from a ConfigMap and a Secret
kubectl create configmap conf --from-literal=color=red --from-literal=word=舵; kubectl create secret generic key --from-literal=pw=s3
once from 'args: [sh, -c, "env | grep -E ^X_ | sort"], envFrom: [{prefix: X_, configMapRef: {name: conf}}, {prefix: X_, secretRef: {name: key}}]'
## a missing ConfigMap
pod late $B 'args: [echo, "$(a)"], envFrom: [{configMapRef: {name: late}}]' 'restartPolicy: Never'; await late $C.state.waiting.reason CreateContainerConfigError
kubectl create configmap late --from-literal=a=1; ended late; kubectl logs late
## the downward API
once down 'args: [sh, -c, "echo $P $M; cat /d/l"], resources: {limits: {memory: 64Mi}}, volumeMounts: [{name: d, mountPath: /d}], env: [{name: P, valueFrom: {fieldRef: {fieldPath: status.podIP}}}, {name: M, valueFrom: {resourceFieldRef: {resource: limits.memory}}}]' 'volumes: [{name: d, downwardAPI: {items: [{path: l, fieldRef: {fieldPath: metadata.labels}}]}}]'
## the whole environment
once whole 'args: [env]' | sort
## a ConfigMap volume
once files 'workingDir: /c, args: [sh, -c, "exec 2>&1; ls; cat word; echo; readlink color; touch x; echo a > color; rm color"], volumeMounts: [{name: c, mountPath: /c}]' 'volumes: [{name: c, configMap: {name: conf}}]'
## a volume follows its ConfigMap, and a subPath does not
pod follow $B 'args: [sh, -c, "until grep -q blue /c/color; do sleep 1; done; cat /c/color /etc/one"], volumeMounts: [{name: c, mountPath: /c}, {name: c, mountPath: /etc/one, subPath: color}]' 'restartPolicy: Never, volumes: [{name: c, configMap: {name: conf}}]'
ready follow; kubectl patch configmap conf -p '{"data":{"color":"blue"}}'; ended follow; kubectl logs follow
## the mode of a Secret
once mode 'args: [sh, -c, "exec 2>&1; ls -lL /s/pw | cut -c1-43; cat /s/pw"], volumeMounts: [{name: s, mountPath: /s}]' 'securityContext: {runAsUser: 1000}, volumes: [{name: s, secret: {secretName: key, defaultMode: 256}}]'
## a missing Secret
pod nosecret $N 'volumeMounts: [{name: s, mountPath: /s}]' 'volumes: [{name: s, secret: {secretName: none}}]'; event nosecret FailedMount; state nosecret; drop nosecret
## the service account
box 'cd /var/run/secrets/kubernetes.io/serviceaccount; ls; cat namespace; echo; tr -cd . < token'
## user and groups
once user 'args: [sh, -c, "exec 2>&1; id; whoami; touch /a /tmp/a /v/a; ls -ln /v/a | cut -c1-43; mkdir /b"], volumeMounts: [{name: v, mountPath: /v}]' 'securityContext: {runAsUser: 1000, runAsGroup: 3000, fsGroup: 2000}, volumes: [{name: v}]'
## runAsNonRoot
pod root $B 'securityContext: {runAsNonRoot: true}'; event root Failed | cut -d'(' -f1; drop root
## a read-only root file system
once sealed 'args: [sh, -c, "echo a > /tmp/a"], securityContext: {readOnlyRootFilesystem: true}'
## a claim outlives its pod
echo '{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}' | kubectl create -f -
for p in first second; do once $p 'args: [sh, -c, "hostname >> /d/f; cat /d/f"], volumeMounts: [{name: d, mountPath: /d}]' 'volumes: [{name: d, persistentVolumeClaim: {claimName: data}}]'; done
## an init container writes the page
pod page $N 'volumeMounts: [{name: v, mountPath: /usr/share/nginx/html}]' "volumes: [{name: v}], initContainers: [{name: init, image: '$B', args: [sh, -c, 'echo Test > /v/index.html'], volumeMounts: [{name: v, mountPath: /v}]}]"
ready page; sleep 1; kubectl exec page -- curl -s localhost
kubectl exec page -c main -- sh -c 'rm /usr/share/nginx/html/*; curl -s localhost'; drop page
## an init container fails
pod stuck $N '' "restartPolicy: Never, initContainers: [{name: init, image: '$B', args: ['false']}]"; await stuck .status.phase Failed; state stuck; kubectl logs stuck
## an init container waits for a Service
pod waits $N '' "initContainers: [{name: init, image: '$B', args: [sh, -c, 'until nslookup db.default.svc.cluster.local; do sleep 1; done']}]"; sleep 3; state waits
kubectl create service clusterip db --tcp=80; ready waits; drop waits
## a sidecar follows a file
pod side $B 'args: [sh, -c, "for i in 1 2; do echo line $i >> /v/log; sleep 2; done"], volumeMounts: [{name: v, mountPath: /v}]' "restartPolicy: Never, terminationGracePeriodSeconds: 1, volumes: [{name: v}], initContainers: [{name: tail, image: '$B', restartPolicy: Always, args: [sh, -c, 'touch /v/log; tail -n+1 -F /v/log'], volumeMounts: [{name: v, mountPath: /v}]}]"
await side .status.phase Succeeded; kubectl logs side -c tail
## two containers want one port
pod twice $N "}, {name: other, image: '$N', command: [sh, -c, 'sleep 1; nginx']" 'restartPolicy: Never'; await twice '.status.containerStatuses[1].state.terminated.exitCode' 1
kubectl logs twice -c other | grep -o 'bind().*' | uniq; drop twice
## a readiness probe on a closed port
pod closed $N 'readinessProbe: {httpGet: {port: 81}, periodSeconds: 1}'; event closed Unhealthy; state closed; drop closed
## a readiness probe on a missing page
pod nopage $N 'readinessProbe: {httpGet: {port: 80, path: /ok}, periodSeconds: 1}'; event nopage Unhealthy statuscode
kubectl exec nopage -- touch /usr/share/nginx/html/ok; ready nopage; state nopage; drop nopage
## a liveness probe restarts a container
pod live $B 'args: [sleep, "99"], livenessProbe: {exec: {command: [cat, /tmp/ok]}, initialDelaySeconds: 1, failureThreshold: 1}' 'terminationGracePeriodSeconds: 1'
await live $C.lastState.terminated.exitCode 137; event live Unhealthy; event live Killing; drop live
## a startup probe waits for a port
pod slow $B 'args: [sh, -c, "sleep 2; httpd -f -p 8080"], startupProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, failureThreshold: 30}'; ready slow; event slow Unhealthy; field slow "{$C.restartCount}"; drop slow
## a probe times out
pod hangs $N 'readinessProbe: {exec: {command: [sleep, "5"]}}'; event hangs Unhealthy; drop hangs
## postStart
pod hook $N 'lifecycle: {postStart: {exec: {command: [sh, -c, "echo hooked > /tmp/m"]}}}'; ready hook; kubectl exec hook -- cat /tmp/m; drop hook
## preStop and a trap
pod traps $B "args: [sh, -c, 'trap \"echo term; exit 0\" TERM; echo up; while true; do sleep 1; done'], lifecycle: {preStop: {exec: {command: [sh, -c, 'sleep 3; echo pre > /proc/1/fd/1']}}}"
ready traps; kubectl delete pod traps --wait=false; kubectl logs -f traps
## the first process ignores SIGTERM
pod deaf $B 'args: [sleep, "99"]' 'restartPolicy: Never, activeDeadlineSeconds: 4, terminationGracePeriodSeconds: 1'; ended deaf
## nginx stops and restarts
pod stops $N; ready stops; sleep 1; kubectl exec stops -- sh -c 'kill 1' 2>/dev/null; await stops $C.restartCount 1; field stops "{$C.lastState.terminated.reason}"; drop stops
## out of memory
pod oom $B 'args: [sh, -c, "sleep 1; exec dd if=/dev/zero of=/dev/null bs=100M count=9"], resources: {limits: {memory: 30Mi}}' 'restartPolicy: Never'; ended oom
## a Job
kubectl create job count --image=$B -- sh -c 'for i in 3 2 1; do echo $i; done'; kubectl wait job/count --for=condition=Complete; kubectl logs job/count
## the options of logs
once lines 'args: [seq, "4"]'; kubectl logs lines --tail=2; kubectl logs lines --timestamps | cut -d' ' -f2; kubectl logs lines -p
## logs -f in a pipe
kubectl run ticks --image=$B -- sh -c 'i=0; while true; do echo "tick $i"; i=$((i+1)); sleep 0.5; done'; ready ticks; kubectl logs -f ticks | head -n 3; drop ticks
## the exit code of exec
kubectl exec box -- sh -c 'exit 7'
kubectl exec box -- test -d /etc
kubectl exec box -- bash 2>&1 | grep -o 'exec: "bash.*PATH'
## mistakes with exec
kubectl exec nobody -- ls
kubectl exec hello -- ls
kubectl exec box ls
kubectl exec box
kubectl exec box -c other -- ls
## the input of exec
echo abc | kubectl exec -i box -- tr a-z A-Z; echo abc | kubectl exec box -- cat; echo 'echo $((6*7))' | kubectl exec -it box -- sh
## run --rm
echo 'echo in; exit 4' | kubectl run tmp --image=$B -iq --rm --restart=Never -- sh
kubectl run tmp2 --image=$B --rm
## attach
kubectl run reader --image=$B -i --attach=false --restart=Never -- sh -c 'read a; echo got $a'; ready reader; echo it | kubectl attach -iq reader; ended reader
## cp
mkdir -p up/sub; echo one > up/sub/f; kubectl cp up box:/tmp; box 'find /tmp/up'; kubectl cp box:/tmp/up/sub/f back; cat back
kubectl cp nothing box:/tmp
## an ephemeral container
kubectl debug web -q --image=$B -c look -- wget -qO- localhost/50x.html 2>/dev/null; await web '.status.ephemeralContainerStatuses[0].state.terminated.reason'; kubectl logs web -c look
## port-forward
kubectl port-forward service/web 28431:80 >/dev/null &
for i in $(seq 20); do sleep 1; curl -s localhost:28431/50x.html && break; done; kill $!; wait 2>/dev/null
kubectl port-forward service/web 28431:81
## proxy
kubectl proxy --port=28432 >/dev/null &
for i in $(seq 20); do sleep 1; curl -s localhost:28432/api/v1/namespaces/default/pods/web:80/proxy/50x.html && break; done
curl -s localhost:28432/api/v1/namespaces/default/pods/web | jq -r .status.phase; kill $!; wait 2>/dev/null
## wget
box 'wget -O- web/50x.html; cd /tmp; wget web.default:80; wget -q web; wget --spider web.default.svc.cluster.local'
## the errors of wget
box 'wget -qO- web/none; wget -qO- none.default.svc.cluster.local.; wget -qO- db; wget -qO- localhost'
## curl and the access log
kubectl exec web -c web -- curl -sA me -o /dev/null -w '%{http_code}\n' 'localhost/none?a=b'; sleep 1; kubectl logs web -c web | grep '"me"' | cut -d' ' -f1-12
kubectl exec web -c web -- curl -sS localhost:81
kubectl exec web -c web -- curl -fsS -d a=b localhost
## names and their files
box 'hostname; hostname -i; grep -v "^search" /etc/resolv.conf; tail -n 1 /etc/hosts'
box 'nslookup web.default.svc.cluster.local' | grep .
box 'nslookup none.default.svc.cluster.local' 2>&1 | grep . | uniq
## a headless Service
kubectl create service clusterip set --clusterip=None; pod member $N '' 'hostname: one, subdomain: set'; kubectl label pod member app=set; ready member; sleep 2
box 'wget -qO- one.set/50x.html; wget -qO- set/50x.html'; drop member
## an ExternalName Service
kubectl create service externalname alias --external-name=web.default.svc.cluster.local; sleep 1; box 'wget -qO- alias/50x.html'
## a wrong target port
kubectl expose pod web --name=wrong --port=80 --target-port=8080; sleep 2; box 'wget -qO- wrong'
## a policy for ingress
echo '{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: in}, spec: {podSelector: {matchLabels: {run: web}}, ingress: [{from: [{podSelector: {matchLabels: {access: granted}}}]}]}}' | kubectl create -f -
sleep 2; kubectl exec box -- timeout 2 wget -qO- web/50x.html
kubectl label pod box access=granted; sleep 2; box 'wget -qO- web/50x.html'; kubectl delete networkpolicy in
## a policy for egress
echo '{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: out}, spec: {podSelector: {matchLabels: {run: box}}, policyTypes: [Egress]}}' | kubectl create -f -
sleep 2; kubectl exec box -- timeout 2 wget -qO- $(field web '{.status.podIP}')
kubectl delete networkpolicy out; sleep 2
## the API from a pod
api() { kubectl exec web -c web -- sh -c 'curl -sk -o /dev/null -w "%{http_code}\n" -H "Authorization: Bearer $(cat /var/run/secrets/kubernetes.io/serviceaccount/token)$1" https://kubernetes.default.svc/$0' "$@"; }
api api; api api/v1/pods; api api damaged
## nginx with its own configuration
kubectl create configmap site --from-literal=a.conf='server { listen 8080; location = /hi { return 200 "hi $uri\n"; } location /up/ { proxy_pass http://web/; } location /down { proxy_pass http://wrong; } }'
pod front $N 'volumeMounts: [{name: c, mountPath: /etc/nginx/conf.d}], readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}' 'volumes: [{name: c, configMap: {name: site}}]'
ready front; kubectl exec front -- curl -s localhost:8080/hi localhost:8080/up/50x.html localhost:8080/down
kubectl exec front -- nginx -t; drop front
## nginx with a broken configuration
kubectl create configmap broken --from-literal=a.conf='server { listen 80 }'
pod broken $N 'volumeMounts: [{name: c, mountPath: /etc/nginx/conf.d}]' 'restartPolicy: Never, volumes: [{name: c, configMap: {name: broken}}]'; ended broken; kubectl logs broken | grep -o 'unexpected.*' | uniq
## nginx without root
pod plain $N '' 'restartPolicy: Never, securityContext: {runAsUser: 101}'; ended plain; kubectl logs plain | grep mkdir | grep -o 'failed.*' | uniq
## the programs of BusyBox
box 'cut -d: -f1 /etc/passwd | head -n 2; printf "b\nA\nb\n" | sort | uniq -c; echo a b | wc; date | tr -s " " | sed -E "s/[0-9]+/0/g; s/[A-Z][a-z]{2}/X/g"; expr 2 + 3; echo "a\tb"'
box 'cat /no; rm /no; cp /no /tmp; mkdir /tmp; grep a /no; sleep x'
## the programs of Debian
kubectl exec web -c web -- sh -c 'exec 2>&1; echo "a\tb"; ls /no; cat /no; rm /no; wget web'
## processes in the background
box 'cd /tmp; echo mine > index.html; httpd -p 8081; sleep 1 & echo started; wait; wget -qO- localhost:8081; ps | awk "\$1 == 1 {print \$2, \$(NF-1), \$NF}"'
