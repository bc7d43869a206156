# Invariant: no surplus pod.
seed: 9205072
steps:
- {do: change_leader}
- {do: wait, seconds: 5}
- {do: delay_watch, kind: Pod, seconds: 20}
- {do: create, obj: {kind: ReplicaSet, metadata: {name: a}, spec: {replicas: 2, selector: {matchLabels: {app: a}},
      template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: 'app:1'}]}}}}}
- {do: wait, seconds: 2}
- {do: change_leader}
- {do: wait, seconds: 5}
