# The objects of one round. $name is new each time.
{apiVersion: v1, kind: Namespace, metadata: {name: $name, labels: {soak: round}}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.$name.example.com, labels: {soak: round}}
spec:
  group: $name.example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            size: {type: integer, x-kubernetes-validations: [{rule: self > 0}]}
---
# The Service lacks this port, so every call fails and is counted.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: $name, labels: {soak: round}}
webhooks:
  - name: $name.example.com
    clientConfig: {service: {namespace: $name, name: $name}}
    rules: [{apiGroups: [$name.example.com], apiVersions: [v1], resources: [widgets], operations: [CREATE]}]
    failurePolicy: Ignore
    timeoutSeconds: 1
    sideEffects: None
    admissionReviewVersions: [v1]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: $name, labels: {soak: round}}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [$name.example.com], apiVersions: [v1], resources: [widgets], operations: [CREATE]}]
  validations: [{expression: object.size > 1}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: $name, labels: {soak: round}}
spec: {policyName: $name, validationActions: [Audit]}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: $name, namespace: $name}
spec: {hard: {pods: "10", count/widgets.$name.example.com: "10"}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: $name, namespace: $name}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: $name, namespace: $name}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: ServiceAccount, name: $name}]
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: $name, namespace: $name}, data: {index.html: $name}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: $name, namespace: $name}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: $name, namespace: $name}
spec:
  selector: {matchLabels: {app: $name}}
  template:
    metadata: {labels: {app: $name}}
    spec:
      serviceAccountName: $name
      terminationGracePeriodSeconds: 1
      containers:
        - name: $name
          image: soak:1
          imagePullPolicy: Never
          command: [/busybox, httpd, -f, -p, "8080", -h, /www]
          resources: {requests: {cpu: 10m}}
          readinessProbe: {httpGet: {port: 8080}, periodSeconds: 2, timeoutSeconds: 10}
          volumeMounts: [{name: www, mountPath: /www}, {name: data, mountPath: /data}]
      volumes: [{name: www, configMap: {name: $name}}, {name: data, persistentVolumeClaim: {claimName: $name}}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: $name, namespace: $name}
spec:
  activeDeadlineSeconds: 86400
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - {name: lookup, image: "soak:1", imagePullPolicy: Never, command: [/busybox, nslookup, $name.$name.svc.cluster.local.]}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: $name, namespace: $name}
spec:
  schedule: "@yearly"
  jobTemplate:
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "soak:1", imagePullPolicy: Never}]}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: $name, namespace: $name}
spec: {maxReplicas: 1, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: $name}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: $name, namespace: $name}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: $name}}}
---
apiVersion: v1
kind: Service
metadata: {name: $name, namespace: $name}
spec: {selector: {app: $name}, ports: [{port: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: $name, namespace: $name}
spec:
  rules:
    - host: $name.localhost
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: $name, port: {number: 8080}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: $name, namespace: $name}
spec: {podSelector: {matchLabels: {app: $name}}, ingress: [{ports: [{port: 8080}]}]}
