# Quotas, limits, budgets and namespaces that stand in the way.
- scenario: a quota is lowered, filled midway and lifted
  steps:
  - do: create quota all --hard=pods=3,services=1,services.nodeports=0,secrets=1,count/deployments.apps=2,requests.memory=1Gi
  - do: create deployment web --image=web:1 --replicas=2
  - do: set resources deployment web --requests=memory=400Mi
  - do: scale deployment web --replicas=4
  - do: patch quota all -p {"spec":{"hard":{"pods":"1","requests.memory":"2Gi"}}}
  - do: rollout restart deployment web
  - do: expose deployment web --port=80 --type=NodePort
  - do: expose deployment web --port=80
  - do: create secret generic a
  - do: create secret generic b
  - do: create deployment two --image=web:1
  - do: create deployment three --image=web:1
  - do: delete quota all
    quiet_s: 0
  - do: scale deployment web --replicas=5
- scenario: quotas with scopes
  steps:
  - do: create quota best --hard=pods=1 --scopes=BestEffort
  - do: create quota ends --hard=pods=1,limits.cpu=1 --scopes=Terminating
  - do: create quota high --hard=pods=1 --scopes=PriorityClass
  - do: run a --image=web:1
  - do: run b --image=web:1
  - do: create job job --image=web:1
  - do: patch job job -p {"spec":{"activeDeadlineSeconds":100}}
  - do: create -f -
    with:
      apiVersion: v1
      kind: Pod
      metadata: {name: ends, labels: {does: work}}
      spec:
        activeDeadlineSeconds: 100
        restartPolicy: Never
        containers: [{name: c, image: "web:1", resources: {limits: {cpu: 800m}}}]
  - do: patch pod ends -p {"spec":{"activeDeadlineSeconds":50}}
  - do: describe quota
- scenario: limits that are changed later
  steps:
  - do: create -f -
    with: &limits
      apiVersion: v1
      kind: LimitRange
      metadata: {name: limits}
      spec:
        limits:
        - {type: Container, default: {cpu: 500m}, defaultRequest: {cpu: 100m}, maxLimitRequestRatio: {cpu: "4"}}
        - {type: Pod, max: {cpu: "1"}}
        - {type: PersistentVolumeClaim, min: {storage: 1Gi}, max: {storage: 2Gi}}
  - do: create deployment web --image=web:1 --replicas=2
  - do: patch limitrange limits --type=json -p [{"op":"replace","path":"/spec/limits/0/defaultRequest/cpu","value":"250m"}]
  - do: rollout restart deployment web
  - do: set resources deployment web --limits=cpu=2
  - do: create -f -
    with:
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: large}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 3Gi}}}
  - do: delete limitrange limits
    quiet_s: 8
- scenario: budgets that meet, and evictions
  steps:
  - do: create deployment web --image=web:1 --replicas=4
  - do: create pdb one --selector=app=web --min-available=50%
  - do: create pdb two --selector=app=web --max-unavailable=1
  - do: create pdb three --selector=app=web
  - do: create pdb empty --selector= --min-available=1
  - do: delete pdb two
  - do: label pod -l app=web does=fail
  - do: patch pdb one -p {"spec":{"unhealthyPodEvictionPolicy":"AlwaysAllow"}}
  - do: patch pdb one -p {"spec":{"minAvailable":null,"maxUnavailable":"30%"}}
  - do: scale deployment web --replicas=10
  - do: describe pdb one
- scenario: a budget over a stateful set, a job and a pod alone
  steps:
  - do: create -f -
    with:
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: {name: all}
      spec: {maxUnavailable: 1, selector: {}}
  - do: run alone --image=web:1
  - do: create job job --image=job:1
  - do: create -f -
    with:
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: db}
      spec:
        replicas: 2
        selector: {matchLabels: {app: db}}
        template: {metadata: {labels: {app: db}}, spec: {containers: [{name: c, image: "db:1"}]}}
  - do: patch pdb all -p {"spec":{"maxUnavailable":null,"minAvailable":1}}
  - do: delete pod alone
  - do: scale sts db --replicas=0
- scenario: a drain that a budget holds up
  alone: true
  steps:
  - do: create deployment web --image=web:1 --replicas=3
  - do: create pdb web --selector=app=web --min-available=3
  - do: cordon simulated-2 simulated-3
  - do: run alone --image=web:1
  - do: drain simulated-1
  - do: drain simulated-1 --force --timeout=2s --pod-selector=run=alone
  - do: drain simulated-1 simulated-2 simulated-3 --force --timeout=3s
  - do: drain simulated-1 simulated-2 simulated-3 --force --disable-eviction --timeout=10s
  - do: uncordon simulated-1 simulated-2 simulated-3
  - do: uncordon simulated-1
  - do: drain simulated-9
- scenario: a namespace that cannot end
  steps:
  - do: create namespace sub-NAMESPACE
  - do: create -n sub-NAMESPACE -f -
    with:
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: held, finalizers: [example.com/hold]}
  - do: create -n sub-NAMESPACE deployment web --image=web:1
  - do: delete namespace sub-NAMESPACE --wait=false
  - do: create -n sub-NAMESPACE configmap late
  - do: get all,configmaps -n sub-NAMESPACE
  - do: get namespace sub-NAMESPACE -o yaml
  - do: patch -n sub-NAMESPACE configmap held --type=merge -p {"metadata":{"finalizers":[]}}
  - do: get namespace sub-NAMESPACE
  - do: delete namespace default
- scenario: volumes that bind late
  steps:
  - do: create -f -
    with:
    - apiVersion: storage.k8s.io/v1
      kind: StorageClass
      metadata: {name: late-NAMESPACE}
      provisioner: kubernetes.io/no-provisioner
      volumeBindingMode: WaitForFirstConsumer
    - &local
      apiVersion: v1
      kind: PersistentVolume
      metadata: {name: small-NAMESPACE}
      spec:
        capacity: {storage: 1Gi}
        accessModes: [ReadWriteOnce]
        storageClassName: late-NAMESPACE
        local: {path: /tmp/none}
        nodeAffinity:
          required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [simulated-2]}]}]}
  - do: create -f -
    with: &late
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: large}
      spec: {storageClassName: late-NAMESPACE, accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
  - do: run large --image=web:1 --overrides={"spec":{"volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"large"}}]}}
  - do: create -f -
    with:
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: small}
      spec: {storageClassName: late-NAMESPACE, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - do: run small --image=web:1 --overrides={"spec":{"volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"small"}}]}}
  - do: patch pvc small -p {"spec":{"resources":{"requests":{"storage":"5Gi"}}}}
  - do: delete pod small large
  - do: delete pvc small large
  - do: patch pv small-NAMESPACE -p {"spec":{"claimRef":null}}
  - do: delete pv small-NAMESPACE
  - do: delete sc late-NAMESPACE
- scenario: volumes are asked for by name, and too late
  steps:
  - do: create -f -
    with:
    - apiVersion: v1
      kind: PersistentVolume
      metadata: {name: v-NAMESPACE, labels: {of: NAMESPACE}}
      spec:
        capacity: {storage: 1Gi}
        accessModes: [ReadWriteOnce, ReadOnlyMany]
        persistentVolumeReclaimPolicy: Delete
        storageClassName: ""
        claimRef: {namespace: NAMESPACE, name: mine}
        hostPath: {path: /tmp/none}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: other}
      spec: {storageClassName: "", volumeName: v-NAMESPACE, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - do: create -f -
    with:
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: mine}
      spec: {storageClassName: "", selector: {matchLabels: {of: NAMESPACE}}, accessModes: [ReadOnlyMany], resources: {requests: {storage: 10Mi}}}
  - do: delete pv v-NAMESPACE --wait=false
  - do: delete pvc mine
  - do: describe pvc other
