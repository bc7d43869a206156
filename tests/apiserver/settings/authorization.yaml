apiVersion: apiserver.config.k8s.io/v1
kind: AuthorizationConfiguration
authorizers:
- type: Webhook
  name: first
  webhook:
    authorizedTTL: 1m
    unauthorizedTTL: 10s
    cacheAuthorizedRequests: true
    cacheUnauthorizedRequests: true
    timeout: 3s
    subjectAccessReviewVersion: v1
    matchConditionSubjectAccessReviewVersion: v1
    failurePolicy: Deny
    connectionInfo: {type: KubeConfigFile, kubeConfigFile: /webhook}
    matchConditions: [{expression: has(request.user)}]
- {type: Node, name: node}
- {type: RBAC, name: rbac}
---
# Further values to try in the fields with these names.
type: [RBAC, Other]
name: [node]
timeout: [0s, 1s, 30s, 31s]
cacheAuthorizedRequests: [false]
cacheUnauthorizedRequests: [false]
subjectAccessReviewVersion: [v2]
matchConditionSubjectAccessReviewVersion: [v2]
failurePolicy: [NoOpinion, Allow]
kubeConfigFile: [relative]
expression: ["1 +"]
