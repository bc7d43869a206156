apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: EventRateLimit
  configuration:
    apiVersion: eventratelimit.admission.k8s.io/v1alpha1
    kind: Configuration
    limits: [{type: User, qps: 1, burst: 2, cacheSize: 3}]
- name: ImagePolicyWebhook
  configuration:
    imagePolicy: {kubeConfigFile: images, allowTTL: 50, denyTTL: 5, retryBackoff: 500, defaultAllow: true}
- name: PodNodeSelector
  configuration:
    podNodeSelectorPluginConfig: {team: "a=b, c=d"}
- name: PodSecurity
  configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1
    kind: PodSecurityConfiguration
    defaults: {enforce: baseline, enforce-version: v1.30, audit: restricted, warn: privileged}
    exemptions: {usernames: [root], namespaces: [kube-system], runtimeClasses: [kata]}
- name: PodTolerationRestriction
  configuration:
    apiVersion: podtolerationrestriction.admission.k8s.io/v1alpha1
    kind: Configuration
    default: [{key: a}]
    whitelist: [{key: b}]
- name: MutatingAdmissionWebhook
  configuration: {apiVersion: apiserver.config.k8s.io/v1, kind: WebhookAdmissionConfiguration, kubeConfigFile: ""}
---
# Further values to try in the fields with these names.
type: [Pod]
allowTTL: [-2, 1, 1800, 1801]
team: [a, a=b=c, -a=-b, ""]
audit: [strict]
kubeConfigFile: [relative, /missing]
