"""Failures that were collected after the checks had been written, and before `why` was run on any of them."""

from tests.why.catalogue.manifests import (
    DATA,
    PORT,
    READER,
    WEB,
    Case,
    app,
    behave,
    binding,
    claim,
    doc,
    ingress,
    merge,
    scaler,
    service,
    volume,
)
from tests.why.catalogue.objects import (
    ACCOUNT,
    GATEWAYS,
    OTHER,
    ROUTED,
    SETTINGS,
    UPDATE,
    budget,
    crashing,
    requests,
    route,
)

ON_FIRST = "nodeSelector: {kubernetes.io/hostname: simulated-1}"
ORDERS = [app(PORT, name="orders"), service(name="orders")]
CLIENT = app("env: [{name: ORDERS_ADDR, value: 'orders:80'}]")
LOCAL = (
    "nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, "
    "operator: In, values: [simulated-2]}]}]}}"
)
POLICY = [
    doc(
        "ValidatingAdmissionPolicy",
        "team",
        "spec: {matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: "
        "[CREATE], resources: [pods]}]}, validations: [{expression: \"'team' in object.metadata.labels\", "
        "message: needs a team label}]}",
    ),
    doc("ValidatingAdmissionPolicyBinding", "team", "spec: {policyName: team, validationActions: [Deny]}"),
]
REFUSED = behave("labels: {app: web}, logs: 'dial tcp orders:80: connection refused'")

CASES = [
    Case(
        "volume-on-another-node",
        [[volume(LOCAL), claim()], 20, app(pod=f"{DATA}, {ON_FIRST}")],
        "volume-placement/pinned",
        "disk.*simulated-2|simulated-2.*disk",
        [app(pod=DATA)],
    ),
    Case(
        "replicas-share-a-single-pod-claim",
        [
            [volume("accessModes: [ReadWriteOncePod]"), claim("accessModes: [ReadWriteOncePod]")],
            20,
            app(pod=DATA, spec="replicas: 2"),
        ],
        "volume-placement/exclusive",
        "ReadWriteOncePod",
        ["scale deployment/web --replicas=1"],
    ),
    Case(
        "preempted-by-a-batch",
        [
            [doc("PriorityClass", "high", "value: 9"), app(requests("cpu: 3"))],
            app(requests("cpu: 3"), "priorityClassName: high", "replicas: 2", "batch"),
        ],
        "unschedulable/preempted",
        "batch|[Pp]reempt(ed|or)",
        ["delete deployment batch"],
    ),
    Case(
        "default-limit-too-low",
        [
            [
                behave("labels: {app: web}, memory: 100Mi"),
                doc("LimitRange", "small", "spec: {limits: [{type: Container, default: {memory: 64Mi}}]}"),
            ],
            WEB,
        ],
        "out-of-memory/limit",
        "LimitRange",
    ),
    Case(
        "default-limit-below-the-request",
        [
            doc("LimitRange", "small", "spec: {limits: [{type: Container, default: {cpu: 500m}}]}"),
            app(requests("cpu: 1")),
        ],
        "creation-rejected/default_limit",
        "LimitRange",
        [app("resources: {limits: {cpu: 1}}")],
    ),
    Case(
        "admission-policy",
        [POLICY, 5, WEB],
        "creation-rejected/other",
        "needs a team label",
        ["delete validatingadmissionpolicybinding team"],
    ),
    Case(
        "restricted-after-the-start",
        [
            WEB,
            "label namespace default pod-security.kubernetes.io/enforce=restricted",
            "delete pods --all --wait=false",
        ],
        "creation-rejected/security",
        "PodSecurity",
    ),
    Case(
        "quota-blocks-the-surge",
        [doc("ResourceQuota", "team", "spec: {hard: {pods: 1}}"), WEB, UPDATE],
        "creation-rejected/surge",
        "exceeded quota",
        [merge("quota/team", "spec: {hard: {pods: 2}}")],
    ),
    Case(
        "quota-blocks-a-claim-template",
        [
            [volume(), doc("ResourceQuota", "team", "spec: {hard: {persistentvolumeclaims: 0}}")],
            app(
                kind="StatefulSet",
                spec="volumeClaimTemplates: [{metadata: {name: d}, spec: {storageClassName: manual, "
                "accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]",
            ),
        ],
        "creation-rejected/quota",
        "exceeded quota",
        [merge("quota/team", "spec: {hard: {persistentvolumeclaims: 1}}")],
        ask="sts/web",
    ),
    Case(
        "deleted-dependency",
        [
            [*ORDERS, CLIENT],
            "delete service orders",
            behave("labels: {app: web}, logs: 'dial tcp: lookup orders: no such host'"),
        ],
        "dependency-address/absent",
        "no Service orders",
        [ORDERS],
        then=[behave()],
    ),
    Case(
        "dependency-scaled-to-zero",
        [[*ORDERS, CLIENT], "scale deployment/orders --replicas=0", REFUSED],
        "service-selector/scaled_to_zero",
        "scaled to zero",
        ["scale deployment/orders --replicas=1"],
    ),
    Case(
        "dependency-behind-a-policy",
        [
            [*ORDERS, CLIENT],
            doc(
                "NetworkPolicy",
                "only-shop",
                "spec: {podSelector: {matchLabels: {app: orders}}, ingress: [{from: [{podSelector: {matchLabels: "
                "{app: shop}}}]}]}",
            ),
        ],
        "dependency-policy/label",
        "only-shop",
        [doc("NetworkPolicy", "local", "spec: {podSelector: {}, ingress: [{from: [{podSelector: {}}]}]}")],
        in_scan=False,
    ),
    Case(
        "shadowed-variable",
        [
            [
                *ORDERS,
                behave("image: 'web:1', runsFor: 1s, exitCode: 1, logs: 'dial tcp 127.0.0.1:80: connection refused'"),
                doc("ConfigMap", "settings", "data: {ORDERS_HOST: orders}"),
                app(
                    "image: 'web:1', envFrom: [{configMapRef: {name: settings}}], env: [{name: ORDERS_HOST, value: "
                    "localhost}]"
                ),
            ]
        ],
        "variable-conflict/shadowed",
        "ORDERS_HOST",
        then=[behave(), "delete pods --all --wait=false"],
    ),
    Case(
        "service-link-overrides-a-variable",
        [
            [app(PORT, name="redis"), service(name="redis")],
            crashing("REDIS_PORT: bad address tcp://10.89.0.7:80"),
        ],
        "variable-conflict/link",
        "enableServiceLinks",
        then=[behave(), "delete pods --all --wait=false"],
    ),
    Case(
        "selector-catches-other-pods",
        [
            [WEB, app("ports: [{containerPort: 9000}]", name="worker"), service(spec="selector: {tier: back}")],
            "label pods --all tier=back",
        ],
        "service-port/mixed",
        "worker",
        [service()],
        "svc/web",
    ),
    Case(
        "two-ingresses-for-one-path",
        [[WEB, service(), *ORDERS, ingress("name: orders, port: {number: 80}", name="old")], 5, ingress()],
        "ingress-conflict/taken",
        "default/old",
        ["delete ingress old"],
        "ing/web",
    ),
    Case(
        "ingress-in-another-namespace",
        [[OTHER, app(PORT, name="other/web"), service(name="other/web"), ingress()]],
        "backend-reference/absent",
        "have it: other",
        [[WEB, service()]],
        "ing/web",
    ),
    Case(
        "route-in-another-namespace",
        [*GATEWAYS, route("name: gate, namespace: kube-public")],
        "gateway-reference/no_gateway",
        "have it: default",
        [route()],
        ask="httproute/web",
        then=[ROUTED],
    ),
    Case(
        "autoscaler-at-its-maximum",
        [[behave("labels: {app: web}, cpu: 900m"), app(requests("cpu: 1")), scaler()], 120],
        "autoscaler/limited",
        "maxReplicas",
        [behave("labels: {app: web}, cpu: 400m"), 400],
        "hpa/web",
    ),
    Case(
        "two-budgets-for-one-pod",
        [[app(pod=ON_FIRST), budget("maxUnavailable: 1"), budget("maxUnavailable: 1", "second")], "cordon simulated-1"],
        "blocked-drain/overlap",
        "several budgets",
        ["delete pdb second"],
        "node/simulated-1",
    ),
    Case(
        "cronjob-behind-a-hanging-job",
        [
            [
                behave("image: 'job:hangs', runsFor: 24h"),
                app("image: 'job:hangs'", kind="CronJob", spec="schedule: '* * * * *', concurrencyPolicy: Forbid"),
            ],
            200,
        ],
        "missed-schedule/blocked",
        "still active",
        [app(kind="CronJob", spec="schedule: '* * * * *'"), "delete jobs --all", 60],
        "cj/web",
    ),
    Case(
        "terminating-on-a-lost-node",
        [
            app(pod=ON_FIRST, kind="Pod"),
            "annotate node simulated-1 kajitori.dev/simulated-failure=Unreachable",
            "delete pod web --wait=false",
        ],
        "node-down/not_ready",
        "simulated-1 is not ready",
        ["annotate node simulated-1 kajitori.dev/simulated-failure-"],
        "pod/web",
    ),
    Case(
        "aggregated-api-without-a-service",
        [
            doc(
                "APIService",
                "v1.example.com",
                "spec: {group: example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1, "
                "insecureSkipTLSVerify: true, service: {namespace: default, name: gone}}",
            )
        ],
        "backend-reference/absent",
        "Service gone",
        ["delete apiservice v1.example.com"],
        "apiservice/v1.example.com",
    ),
    Case(
        "pod-with-the-default-account",
        [
            [
                ACCOUNT,
                READER,
                binding("kind: ServiceAccount, name: runner"),
                behave(
                    'image: "op:1", logs: \'pods "x" is forbidden: User "system:serviceaccount:default:default" cannot '
                    'get resource "pods" in API group "" in the namespace "default"\''
                ),
                app("image: 'op:1'"),
            ]
        ],
        "denied-request/account",
        "runner",
        ["set serviceaccount deployment/web runner"],
    ),
    Case(
        "key-removed-from-a-config-map",
        [
            [SETTINGS, app("env: [{name: L, valueFrom: {configMapKeyRef: {name: settings, key: log_level}}}]")],
            doc("ConfigMap", "settings", "data: {color: red}"),
            "rollout restart deployment/web",
        ],
        "missing-reference/absent_key",
        "no key log_level",
        [SETTINGS],
    ),
]
