# These stay for the whole run: the target of the streams, and two deadlines for the clock step.
apiVersion: v1
kind: Pod
metadata: {name: resident, namespace: default}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: quiet
      image: soak:1
      imagePullPolicy: Never
      command: [/busybox, sh, -c, "echo started; exec /busybox httpd -f -p 8080 -h /etc"]
      volumeMounts: [{name: token, mountPath: /token}]
  volumes:
    - name: token
      projected: {sources: [{serviceAccountToken: {path: token, audience: soak, expirationSeconds: 21600}}]}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: resident, namespace: default}
spec:
  schedule: "0 */6 * * *"
  jobTemplate:
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "soak:1", imagePullPolicy: Never}]}}}
