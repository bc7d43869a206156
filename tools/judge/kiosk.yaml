# counter calls orders, which calls billing. No program logs an error, so `why` has no wording to rely on.
# Check: kubectl -n $NAMESPACE exec deployment/counter -- /www/cgi-bin/buy | grep -q paid
apiVersion: v1
kind: ConfigMap
metadata: {name: programs}
data:
  health: |
    #!/bin/sh
    echo
  buy: |
    #!/bin/sh
    echo; timeout 4 wget -qO- "$ORDERS_URL/cgi-bin/order" 2>/dev/null
  order: |
    #!/bin/sh
    echo; timeout 3 wget -qO- "$(cat /etc/orders/billing)/cgi-bin/pay" 2>/dev/null
  pay: |
    #!/bin/sh
    echo; [ -n "$BANK_TOKEN" ] && echo paid
---
apiVersion: v1
kind: ConfigMap
metadata: {name: addresses}
data: {billing: "http://billing:9000"}
---
apiVersion: v1
kind: Secret
metadata: {name: bank}
stringData: {token: only-an-example}
---
apiVersion: v1
kind: Service
metadata: {name: counter}
spec:
  selector: {app: counter}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: counter}
spec:
  selector: {matchLabels: {app: counter}}
  template:
    metadata: {labels: {app: counter}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 1000}
      containers:
        - name: server
          image: busybox:test
          command: [httpd, -f, -p, "8080", -h, /www]
          env: [{name: ORDERS_URL, value: "http://orders:7000"}]
          ports: [{containerPort: 8080}]
          readinessProbe: {httpGet: {path: /cgi-bin/health, port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
          resources: {requests: {memory: 8Mi}, limits: {memory: 32Mi}}
          volumeMounts: [{name: programs, mountPath: /www/cgi-bin}]
      volumes:
        - {name: programs, configMap: {name: programs, defaultMode: 0755}}
---
apiVersion: v1
kind: Service
metadata: {name: orders}
spec:
  selector: {app: orders}
  ports: [{port: 7000, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders}
spec:
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 1000}
      containers:
        - name: server
          image: busybox:test
          command: [httpd, -f, -p, "8080", -h, /www]
          ports: [{containerPort: 8080}]
          readinessProbe: {httpGet: {path: /cgi-bin/health, port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
          resources: {requests: {memory: 8Mi}, limits: {memory: 32Mi}}
          volumeMounts: [{name: programs, mountPath: /www/cgi-bin}, {name: addresses, mountPath: /etc/orders}]
      volumes:
        - {name: programs, configMap: {name: programs, defaultMode: 0755}}
        - {name: addresses, configMap: {name: addresses}}
---
apiVersion: v1
kind: Service
metadata: {name: billing}
spec:
  selector: {app: billing}
  ports: [{port: 9000, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: billing}
spec:
  selector: {matchLabels: {app: billing}}
  template:
    metadata: {labels: {app: billing}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 1000}
      containers:
        - name: server
          image: busybox:test
          command: [httpd, -f, -p, "8080", -h, /www]
          env: [{name: BANK_TOKEN, valueFrom: {secretKeyRef: {name: bank, key: token}}}]
          ports: [{containerPort: 8080}]
          readinessProbe: {httpGet: {path: /cgi-bin/health, port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
          resources: {requests: {memory: 8Mi}, limits: {memory: 32Mi}}
          volumeMounts: [{name: programs, mountPath: /www/cgi-bin}]
      volumes:
        - {name: programs, configMap: {name: programs, defaultMode: 0755}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny-all}
spec: {podSelector: {}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: orders}
spec:
  podSelector: {matchLabels: {app: orders}}
  ingress: [{from: [{podSelector: {matchLabels: {app: counter}}}], ports: [{port: 8080}]}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: billing}
spec:
  podSelector: {matchLabels: {app: billing}}
  ingress: [{from: [{podSelector: {matchLabels: {app: orders}}}], ports: [{port: 8080}]}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: counter}
spec:
  podSelector: {matchLabels: {app: counter}}
  ingress: [{}]
