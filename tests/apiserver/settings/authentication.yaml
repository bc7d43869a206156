apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer:
    url: https://a.test
    discoveryURL: https://discovery.test
    certificateAuthority: PEM
    audiences: [a, b]
    audienceMatchPolicy: MatchAny
    egressSelectorType: cluster
  claimValidationRules:
  - {claim: hd, requiredValue: example.org}
  - {expression: claims.exp > 0, message: expired}
  claimMappings:
    username: {claim: sub, prefix: "a:"}
    groups: {expression: claims.roles}
    uid: {claim: id}
    extra: [{key: example.org/tenant, valueExpression: claims.tenant}]
  userValidationRules: [{expression: user.uid != '', message: no uid}]
- issuer: {url: https://b.test, audiences: [b]}
  claimMappings: {username: {expression: claims.sub}}
anonymous: {enabled: true, conditions: [{path: /livez}]}
---
# Further values to try in the fields with these names.
url: [http://a.test, https://own.test, https://b.test]
discoveryURL: [http://a.test]
audienceMatchPolicy: [MatchAll]
expression: ["1 +"]
key: [tenant, example/tenant, example.org/, example.org/Tenant, example.org/a/b, kubernetes.io/a, a.k8s.io/a]
groups: [{claim: a, expression: claims.a}, {expression: claims.a, prefix: a}, {claim: a, prefix: ""}]
uid: [{expression: claims.id}, {claim: id, prefix: a}]
claimValidationRules: [[{claim: a, expression: "true"}]]
