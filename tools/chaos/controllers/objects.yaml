# The skeleton of each kind: its required fields, its references to other objects, and the values that validation
# accepts only together or in a special syntax. All other fields are drawn from the schemas.
#
# Every object is named a or b. NAME and KIND stand for the object's own, `oneOf` is a choice, and null omits a field.
# A seed mostly repeats its choice from a `oneOf`, whereas each choice from an `anyOf` is independent.
shared:
- &name {oneOf: [a, a, a, a, b]}
- &replicas {oneOf: [1, 2, 2, 3, 3, 4]}
- &labels {app: NAME, kind: KIND}
- &selector {matchLabels: {oneOf: [*labels, *labels, *labels, {app: NAME}]}}
- &share {oneOf: [null, 0, 1, 2, 50%, 100%]}
- &modes [{oneOf: [ReadWriteOnce, ReadWriteOnce, ReadWriteOnce, ReadWriteOnce, ReadWriteMany, ReadWriteOncePod]}]
- &retention {oneOf: [Retain, Delete]}
- &finalizers {oneOf: [null, null, null, null, null, null, null, [example.com/a]]}
- &claim
  accessModes: *modes
  storageClassName: {oneOf: [*name, *name, *name, null]}
  resources: {requests: {storage: {oneOf: [1Gi, 1Gi, 2Gi]}}}
- &topology {oneOf: [kubernetes.io/hostname, zone]}
- &peers {matchLabels: {oneOf: [*labels, {app: a}, {app: *name}]}}
- &terms {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: *topology, labelSelector: *peers}]}
- &nodes {nodeSelectorTerms: [{matchExpressions: [{key: *topology, operator: {oneOf: [In, NotIn]}, values: [*name]}]}]}
- &devices
  devices:
    requests:
    - name: a
      exactly:
        oneOf:
        - {deviceClassName: gpu, count: {oneOf: [1, 1, 2, 3]}}
        - {deviceClassName: gpu, selectors: [{cel: {expression: 'device.attributes["gpu.example.com"].model == "large"'}}]}
- &pod
  nodeSelector: {zone: *name}
  affinity:
    nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: *nodes}
    podAffinity: *terms
    podAntiAffinity: {anyOf: [null, *terms, *terms]}
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: *topology, whenUnsatisfiable: DoNotSchedule, labelSelector: *peers}]
  tolerations: {oneOf: [null, [{key: a, operator: Exists, effect: NoExecute, tolerationSeconds: {oneOf: [null, 30, 100, 100]}}]]}
  resourceClaims: [{oneOf: [{name: a, resourceClaimName: a}, {name: a, resourceClaimTemplateName: a}]}]
  initContainers: [{name: b, image: "app:1", restartPolicy: {oneOf: [null, Always]}, resources: {requests: {cpu: 1200m}}}]
  priorityClassName: {oneOf: [null, a, b]}
  containers:
  - name: a
    image: {oneOf: ["app:1", "app:1", "app:busy", "app:slow", "app:broken"]}
    ports: [{name: http, containerPort: 80, hostPort: 80}]
    resources: {requests: {cpu: {oneOf: [100m, 100m, 100m, "1", 1500m]}}}
    volumeMounts: [{name: a, mountPath: /a}]
  volumes:
  - oneOf:
    - {name: a, persistentVolumeClaim: {claimName: a}}
    - {name: a, persistentVolumeClaim: {claimName: *name}}
    - {name: a, ephemeral: {volumeClaimTemplate: {spec: *claim}}}
    - {name: a, emptyDir: {}}
- &template {metadata: {labels: *labels, finalizers: *finalizers}, spec: *pod}
- &batch
  backoffLimit: {oneOf: [null, 0, 1, 2]}
  parallelism: {oneOf: [1, 1, 2, 3]}
  template: {metadata: {labels: *labels}, spec: {<<: *pod, restartPolicy: {oneOf: [Never, Never, OnFailure]}}}
  podFailurePolicy:
    oneOf:
    - null
    - null
    - null
    - rules: [{action: {oneOf: [FailJob, FailIndex, Ignore, Count]}, onExitCodes: {operator: In, values: [1]}}]
    - rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]
- &job
  oneOf:
  - {<<: *batch, completions: {oneOf: [null, 1, 2, 3]}}
  - <<: *batch
    completions: *replicas
    completionMode: Indexed
    backoffLimitPerIndex: {oneOf: [null, 0, 1]}
    successPolicy: {oneOf: [null, null, {rules: [{succeededCount: 1}]}, {rules: [{succeededIndexes: "0"}]}]}
- &volume
  nodeAffinity: {required: *nodes}
  capacity: {storage: 2Gi}
  accessModes: *modes
  storageClassName: *name
  claimRef: {oneOf: [null, null, null, {namespace: play, name: *name}]}
- &target {type: Utilization, averageUtilization: 50}

kinds:
  PriorityClass: {value: {oneOf: [-1, 10, 1000]}}
  StorageClass:
    provisioner: {oneOf: [disks.example.com, disks.example.com, kajitori.io/local-path, kubernetes.io/no-provisioner]}
    volumeBindingMode: {oneOf: [null, WaitForFirstConsumer]}
  ResourceClaim: {spec: *devices}
  ResourceClaimTemplate: {spec: {spec: *devices}}
  ResourceQuota:
    spec:
      oneOf:
      - {hard: {pods: {oneOf: ["0", "1", "2"]}}, scopes: [{oneOf: [Terminating, Terminating, NotTerminating]}]}
      - hard:
          pods: {oneOf: [null, "2", "4"]}
          requests.cpu: {oneOf: [null, null, "2"]}
          persistentvolumeclaims: {oneOf: [null, "2"]}
          count/jobs.batch: {oneOf: [null, "1", "2", "4"]}
          count/replicasets.apps: {oneOf: [null, null, "2"]}
  PersistentVolume:
    spec:
      oneOf:
      - {<<: *volume, csi: {driver: disks.example.com, volumeHandle: NAME}, persistentVolumeReclaimPolicy: *retention}
      - {<<: *volume, hostPath: {path: /data}, persistentVolumeReclaimPolicy: {oneOf: [Retain, Recycle, Recycle, Delete]}}
  PersistentVolumeClaim: {spec: *claim}
  Pod: {metadata: {labels: *labels}, spec: {<<: *pod, restartPolicy: {oneOf: [Always, Never]}}}
  ReplicationController: {spec: {replicas: *replicas, selector: *labels, template: *template}}
  ReplicaSet: {spec: {replicas: *replicas, selector: *selector, template: *template}}
  Deployment:
    spec:
      replicas: *replicas
      selector: *selector
      template: *template
      strategy: {oneOf: [null, {type: Recreate}, {rollingUpdate: {maxSurge: *share, maxUnavailable: *share}}]}
  StatefulSet:
    spec:
      replicas: *replicas
      selector: *selector
      template: *template
      serviceName: *name
      updateStrategy: {oneOf: [null, null, {type: OnDelete}, {rollingUpdate: {partition: {oneOf: [1, 2]}}}]}
      podManagementPolicy: {oneOf: [OrderedReady, Parallel]}
      volumeClaimTemplates: {oneOf: [null, &claims [{metadata: {name: a, finalizers: *finalizers}, spec: *claim}], *claims]}
      persistentVolumeClaimRetentionPolicy: {whenScaled: *retention, whenDeleted: *retention}
  DaemonSet:
    spec:
      selector: *selector
      template: *template
      updateStrategy: {oneOf: [null, {rollingUpdate: {maxSurge: *share, maxUnavailable: 0}}, {rollingUpdate: {maxUnavailable: *share}}]}
  Job: {spec: *job}
  CronJob:
    spec:
      schedule: {oneOf: ["*/2 * * * *", "*/5 * * * *", "@every 90s", "@daily", "0 0 31 2 *"]}
      concurrencyPolicy: {oneOf: [Allow, Forbid, Replace]}
      timeZone: {oneOf: [null, Asia/Tokyo]}
      jobTemplate: {spec: *job}
  Service: {spec: {selector: {app: *name}, clusterIP: {oneOf: [null, null, None]}, ports: [{port: 80}]}}
  PodDisruptionBudget:
    spec:
      oneOf:
      - {selector: {matchLabels: {app: NAME}}, minAvailable: *share}
      - {selector: {matchLabels: {app: NAME}}, maxUnavailable: *share}
  HorizontalPodAutoscaler:
    spec:
      scaleTargetRef: {apiVersion: apps/v1, kind: {oneOf: [Deployment, StatefulSet, ReplicaSet]}, name: *name}
      maxReplicas: 4
      metrics:
      - oneOf:
        - {type: Resource, resource: {name: cpu, target: *target}}
        - {type: ContainerResource, containerResource: {name: cpu, container: a, target: *target}}
        - {type: Pods, pods: {metric: {name: a}, target: {type: AverageValue, averageValue: "1"}}}
        - {type: External, external: {metric: {name: a}, target: {type: Value, value: "1"}}}
        - {type: Object, object: {metric: {name: a}, describedObject: {apiVersion: v1, kind: Service, name: a}, target: {type: Value, value: "1"}}}
