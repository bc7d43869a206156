# What the API server writes down of requests: who changed, read or ran what matters. The first rule that fits decides.
# Edit it as you like; it counts from the next start. https://kubernetes.io/docs/tasks/debug/debug-cluster/audit/
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
# The cluster's own parts, at their work.
- level: None
  userGroups: [system:nodes, "system:serviceaccounts:kube-system"]
- level: None
  users:
  - system:kube-controller-manager
  - system:kube-scheduler
  - system:kube-proxy
  - system:kajitori:dns
  - system:kajitori:ingress
  - system:kajitori:simulator
# Noise, and what says of itself when it was made and by what.
- level: None
  resources:
  - {group: "", resources: [events, endpoints, pods/binding]}
  - {group: "*", resources: ["*/status"]}
  - {group: events.k8s.io}
  - {group: discovery.k8s.io}
  - {group: coordination.k8s.io}
- level: None
  verbs: [create]
  resources: [{group: "", resources: [pods, configmaps, nodes]}]
# Reading Secrets, getting tokens, getting into containers and behind them.
- level: Metadata
  resources:
  - group: ""
    resources:
    - secrets
    - serviceaccounts/token
    - pods/attach
    - pods/exec
    - pods/portforward
    - pods/proxy
    - services/proxy
    - nodes/proxy
# Other reading, and questions.
- level: None
  verbs: [get, list, watch]
- level: None
  resources: [{group: authentication.k8s.io}, {group: authorization.k8s.io}]
- level: None
  nonResourceURLs: ["*"]
# Every other change.
- level: Metadata
