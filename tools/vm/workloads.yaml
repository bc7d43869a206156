# Process 1 of these containers ignores SIGTERM, like many programs; only `saver` handles it.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: docker.io/kajitori/busybox:1
          command: [/busybox, sh, -c, "mkdir /www; echo hello > /www/index.html; exec httpd -f -p 8080 -h /www"]
          resources: {limits: {cpu: 500m, memory: 64Mi}}
          securityContext: {appArmorProfile: {type: RuntimeDefault}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080, nodePort: 30080}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  rules:
    - host: web.example
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: saver, labels: {app: saver}}
spec:
  containers:
    - name: saver
      image: docker.io/kajitori/busybox:1
      command: [/busybox, sh, -c, "trap 'echo saved > /data/saved; exit' TERM; sleep 86400 & wait"]
      volumeMounts: [{name: data, mountPath: /data}, {name: sized, mountPath: /sized}]
  volumes: [{name: data, hostPath: {path: /root}}, {name: sized, persistentVolumeClaim: {claimName: sized}}]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: sized}
provisioner: kajitori.io/local-path
parameters: {enforceSize: "true"}
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: sized}
spec: {storageClassName: sized, accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: hog}
spec:
  restartPolicy: Never
  containers:
    - name: hog
      image: docker.io/kajitori/busybox:1
      command: [/busybox, dd, if=/dev/zero, of=/dev/null, bs=200M, count=1]
      resources: {limits: {memory: 32Mi}}
