# Invariant: fresh controllers change no ControllerRevision.
seed: 9201814
steps:
- {do: create, obj: {kind: DaemonSet, metadata: {name: b}, spec: {selector: {matchLabels: {app: b, kind: daemonset}},
      template: {metadata: {labels: {app: b, kind: daemonset}}, spec: {containers: [{name: a, image: 'app:broken'}]}}}}}
- {do: create, obj: {kind: DaemonSet, metadata: {name: a}, spec: {selector: {matchLabels: {app: a, kind: daemonset}},
      template: {metadata: {labels: {app: a, kind: daemonset}}, spec: {resourceClaims: [{name: a, resourceClaimName: a}],
          containers: [{name: a, image: 'app:broken'}]}}}}}
- {do: wait, seconds: 15}
- {do: patch, kind: ControllerRevision, target: 2, patch: {metadata: {labels: {app: a}}}}
