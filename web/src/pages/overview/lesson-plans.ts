/** The guided lessons. They run on simulated nodes, in a namespace of their own. */
import type { Command } from "../../api/http";
import { href } from "../../lib/router";
import { clockTime, t } from "../../lib/text";

export const NAMESPACE = "kajitori-lessons";
export const SIMULATED = "kajitori.dev/simulated";
const FAILURE = "kajitori.dev/simulated-failure";
const REPLICAS = 3;

/** The part of the cluster that the lessons look at. */
export interface Scene {
  /** The application's healthy pods. */
  pods: { name: string; node: string }[];
  isRolledOut: boolean;
  /** The simulated nodes that are not ready. */
  failedNodes: string[];
  startedAt: number;
}

export interface LessonStep {
  task: string;
  /** Null if the cluster is not in the state that the step needs. */
  command(scene: Scene): Command | null;
  isDone(now: Scene, before: Scene): boolean;
  outcome: string;
  /** The write whose journey is worth a look. */
  write?(before: Scene): { namespace: string; resource: string; name: string };
  link?: [text: string, url: string];
}

export interface Lesson {
  id: string;
  title: string;
  summary: string;
  nodes: number;
  steps: LessonStep[];
}

const MANIFEST = `apiVersion: v1
kind: Namespace
metadata: {name: ${NAMESPACE}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web, namespace: ${NAMESPACE}}
data: {GREETING: Hello}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: ${NAMESPACE}}
spec:
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: ${NAMESPACE}}
spec:
  replicas: ${REPLICAS}
  minReadySeconds: 1
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
      - name: web
        image: web:1
        ports: [{containerPort: 8080}]
        envFrom: [{configMapRef: {name: web}}]
      nodeSelector: {${SIMULATED}: "true"}
      tolerations:
      - {key: ${SIMULATED}, operator: Exists}
      - key: node.kubernetes.io/unreachable
        operator: Exists
        effect: NoExecute
        tolerationSeconds: 3
`;

const inLessons = (...words: string[]): Command => ({ arguments: [...words, `--namespace=${NAMESPACE}`] });
const deployment = () => ({ namespace: NAMESPACE, resource: "deployments.apps", name: "web" });
const isSettled = (scene: Scene) => scene.isRolledOut && scene.pods.length === REPLICAS;
const areAllNew = (now: Scene, before: Scene) =>
  isSettled(now) && now.pods.every((pod) => !before.pods.some((old) => old.name === pod.name));

function deploy(): LessonStep {
  return {
    task: t(
      "First deploy a small application: a Deployment with three replicas, a Service and a ConfigMap.",
      "まず、小さなアプリケーションをデプロイします。レプリカ3つのDeployment、Service、ConfigMapを作成します。",
    ),
    command: () => ({ arguments: ["apply", "--filename=-"], stdin: MANIFEST }),
    isDone: isSettled,
    outcome: t(
      "Three pods are running. Controllers created them, the scheduler chose their nodes, and the kubelets started them.",
      "3つのPodが動き始めました。コントローラーがPodを作成し、スケジューラーがノードを選び、kubeletが起動しました。",
    ),
    write: deployment,
  };
}

function healing(): LessonStep[] {
  return [
    {
      task: t(
        "Now delete one of the pods, and watch the nodes.",
        "次に、Podを1つ削除します。ノードの様子に注目してください。",
      ),
      command: ({ pods: [pod] }) => (pod ? inLessons("delete", `pod/${pod.name}`, "--wait=false") : null),
      isDone: (now, before) => isSettled(now) && now.pods.every((pod) => pod.name !== before.pods[0]?.name),
      outcome: t(
        "There are three pods again, and one has a new name. The ReplicaSet controller counted two where you had declared three, and created another.",
        "Podが3つに戻り、1つは新しい名前になりました。宣言した3つに対して2つしかないことをReplicaSetコントローラーが検知し、新しいPodを作成したためです。",
      ),
      write: (before) => ({ namespace: NAMESPACE, resource: "pods", name: before.pods[0]?.name ?? "" }),
    },
  ];
}

function rollout(): LessonStep[] {
  return [
    {
      task: t(
        "Change the image to version 2. The pods are replaced one at a time.",
        "イメージをバージョン2に変更します。Podが1つずつ入れ替わります。",
      ),
      command: () => inLessons("set", "image", "deployment/web", "web=web:2"),
      isDone: areAllNew,
      outcome: t(
        "All pods run version 2. The Deployment scaled a new ReplicaSet up and the old one down, so three pods were ready at all times.",
        "すべてのPodがバージョン2になりました。Deploymentが新しいReplicaSetを増やしながら古いReplicaSetを減らすため、常に3つのPodが稼働していました。",
      ),
      write: deployment,
    },
    {
      task: t(
        "Suppose that version 2 has a bug. Roll back.",
        "バージョン2に不具合があったとします。ロールバックしましょう。",
      ),
      command: () => inLessons("rollout", "undo", "deployment/web"),
      isDone: areAllNew,
      outcome: t(
        "Version 1 is back. The Deployment had kept the old ReplicaSet with zero replicas, and only scaled it up again.",
        "バージョン1に戻りました。Deploymentは古いReplicaSetをレプリカ数0で残しているので、それを再び増やすだけで元に戻せます。",
      ),
      write: deployment,
    },
  ];
}

function configuration(): LessonStep[] {
  const patch = (scene: Scene) => JSON.stringify({ data: { GREETING: `Hello at ${clockTime(scene.startedAt)}` } });
  return [
    {
      task: t(
        "The pods read the ConfigMap as environment variables. Change its value.",
        "PodはConfigMapを環境変数として読み込んでいます。その値を変更してみましょう。",
      ),
      command: (scene) => inLessons("patch", "configmap/web", `--patch=${patch(scene)}`),
      isDone: () => true,
      outcome: t(
        "Nothing else happens. A container reads its environment variables only when it starts, so the pods keep the old value.",
        "Podには何も起こりません。環境変数はコンテナの起動時にしか読み込まれないため、Podは古い値のまま動き続けます。",
      ),
      link: [
        t("See the pods with the old value", "古い値のままのPodを見る"),
        href(["history", "configmaps"], { namespace: NAMESPACE }),
      ],
    },
    {
      task: t("Restart the Deployment to use the new value.", "新しい値を反映するために、Deploymentを再起動します。"),
      command: () => inLessons("rollout", "restart", "deployment/web"),
      isDone: areAllNew,
      outcome: t(
        "New pods have replaced the old ones, and they started with the new value.",
        "Podがすべて入れ替わり、新しい値で起動しました。",
      ),
      write: deployment,
    },
  ];
}

export function recovery({ failedNodes }: Pick<Scene, "failedNodes">): Command | null {
  const nodes = failedNodes.map((name) => `node/${name}`);
  return nodes.length > 0 ? { arguments: ["annotate", ...nodes, `${FAILURE}-`] } : null;
}

function lostNode(): LessonStep[] {
  return [
    {
      task: t(
        "Cut off a node that runs one of the pods. They tolerate this for 3 seconds; the default is 5 minutes.",
        "Podが動いているノードを1台、通信できない状態にします。このPodは3秒で退避される設定です（デフォルトは5分）。",
      ),
      command: ({ pods: [pod] }) =>
        pod ? { arguments: ["annotate", `node/${pod.node}`, `${FAILURE}=Unreachable`] } : null,
      isDone: (now, before) => isSettled(now) && now.pods.every((pod) => pod.node !== before.pods[0]?.node),
      outcome: t(
        "The node was tainted, its pods were evicted, and replacements run on other nodes. The old pods stay Terminating, because no kubelet can confirm that they have stopped.",
        "ノードにTaintが付いてPodが退避され、代わりのPodがほかのノードで起動しました。停止を確認するkubeletがいないため、元のPodはTerminatingのまま残ります。",
      ),
    },
    {
      task: t("Bring the node back.", "ノードを復旧させます。"),
      command: recovery,
      isDone: (now) => now.failedNodes.length === 0,
      outcome: t(
        "The node is ready, and its kubelet has removed the old pods. Running pods do not move back: the scheduler places only new ones.",
        "ノードがReadyに戻り、kubeletが古いPodを片付けました。スケジューラーが配置するのは新しいPodだけなので、実行中のPodが元のノードに戻ることはありません。",
      ),
    },
  ];
}

export function lessons(): Lesson[] {
  const lesson = (id: string, title: string, summary: string, steps: LessonStep[], nodes = 1) => ({
    id,
    title,
    summary,
    nodes,
    steps: [deploy(), ...steps],
  });
  return [
    lesson("healing", t("Delete a pod", "Podを削除する"), t("and see it return", "自己修復の様子を見る"), healing()),
    lesson(
      "rollout",
      t("Roll out an image", "イメージを更新する"),
      t("without downtime, and back", "無停止の更新とロールバック"),
      rollout(),
    ),
    lesson(
      "config",
      t("Change a ConfigMap", "ConfigMapを変更する"),
      t("and find out who notices", "いつPodに反映されるのか"),
      configuration(),
    ),
    lesson(
      "node",
      t("Lose a node", "ノード障害を起こす"),
      t("and keep the application", "それでもアプリケーションは動く"),
      lostNode(),
      2,
    ),
  ];
}
