/** The components and kinds, each in two sentences. The Japanese terms are those of kubernetes.io/ja. */
import { resourceOf } from "../api/cluster";
import type { Kind } from "../api/types";
import { t } from "../lib/text";

const COMPONENTS = {
  user: [
    "You declare the state that you want, with kubectl or this page. You never start a container yourself.",
    "kubectlやこの画面から、望ましい状態を宣言します。コンテナを自分で起動する必要はありません。",
  ],
  apiserver: [
    "Every request comes here to be authenticated, authorized and validated. All other components watch it for changes, and never call each other.",
    "すべてのリクエストを受け付け、認証、認可、検証を行います。ほかのコンポーネントはAPIサーバーを監視して動き、互いに直接は通信しません。",
  ],
  store: [
    "Holds every object, and gives each write a revision number. Only the API server reads and writes it.",
    "すべてのオブジェクトを保存し、書き込みごとにリビジョン番号を付けます。読み書きするのはAPIサーバーだけです。",
  ],
  scheduler: [
    "Finds pods that have no node. It filters and scores the nodes, and binds each pod to the best one.",
    "ノードが未定のPodを見つけます。ノードを絞り込んで採点し、最適なノードに割り当てます。",
  ],
  controller: [
    "Runs the controllers, which compare the desired state with the current one. They act until the two match.",
    "望ましい状態と現在の状態を比べるコントローラーを実行します。両者が一致するまで調整を続けます。",
  ],
} as const;

const KINDS: Record<string, readonly [string, string]> = {
  nodes: [
    "A node is a machine that runs pods. Its kubelet starts the containers of the pods that are bound to it, and reports their status.",
    "ノードはPodを実行するマシンです。各ノードのkubeletが、割り当てられたPodのコンテナを起動し、状態を報告します。",
  ],
  pods: [
    "One or more containers that run together and share an IP address. A pod is never moved, only replaced.",
    "一緒に動き、IPアドレスを共有するコンテナの集まりです。Podは移動せず、新しいPodに置き換えられます。",
  ],
  "replicasets.apps": [
    "Keeps a number of identical pods running. If one disappears, it creates another.",
    "同じPodを指定した数だけ維持します。Podが減ると、新しく作成します。",
  ],
  "deployments.apps": [
    "Describes an application and its number of replicas. For each new version it rolls over to a new ReplicaSet.",
    "アプリケーションとレプリカ数を定義します。更新のたびに新しいReplicaSetへ順に切り替えます。",
  ],
  services: [
    "Gives a changing set of pods one stable name and address. It sends traffic only to those that are ready.",
    "入れ替わるPodに、固定の名前とアドレスを与えます。準備ができたPodにだけ通信を送ります。",
  ],
  "ingresses.networking.k8s.io": [
    "Lets HTTP requests into the cluster. Its rules choose a Service by host name and path.",
    "外部からのHTTPリクエストを受け付けます。ホスト名とパスに応じてServiceへ振り分けます。",
  ],
  configmaps: [
    "Holds configuration apart from the image. Pods read it as files or environment variables.",
    "設定をイメージから切り離して保存します。Podはファイルや環境変数として読み込みます。",
  ],
  secrets: [
    "Holds passwords, tokens and keys. Pods read it like a ConfigMap, but access can be restricted separately.",
    "パスワード、トークン、鍵を保存します。使い方はConfigMapと同じですが、アクセス権を別に管理できます。",
  ],
  "statefulsets.apps": [
    "Runs pods that each keep their name and their volumes. It suits databases and other stateful applications.",
    "名前とボリュームが固定されたPodを実行します。データベースなど、状態を持つアプリケーションに適しています。",
  ],
  "daemonsets.apps": [
    "Runs one pod on every eligible node. New nodes get theirs automatically.",
    "対象のすべてのノードでPodを1つずつ実行します。ノードを追加すると、Podも自動的に作成されます。",
  ],
  "jobs.batch": [
    "Runs pods until a task has completed. Failed pods are retried up to a limit.",
    "タスクが完了するまでPodを実行します。失敗した場合は、上限の回数まで再試行します。",
  ],
  "cronjobs.batch": [
    "Creates Jobs on a schedule. It keeps the last few for inspection.",
    "スケジュールに従ってJobを作成します。直近のJobは、あとで確認できるように残します。",
  ],
  "endpointslices.discovery.k8s.io": [
    "Lists the addresses of the pods behind a Service. A controller keeps it up to date.",
    "Serviceの背後にあるPodのアドレスの一覧です。コントローラーが常に最新の状態に保ちます。",
  ],
  "networkpolicies.networking.k8s.io": [
    "Says which connections a set of pods may receive and make. A pod that no policy selects is open to all.",
    "Podに許可する通信（受信と送信）を定義します。どのポリシーの対象でもないPodは、すべての通信を許可します。",
  ],
  persistentvolumeclaims: [
    "A request for storage of a certain size. Its data outlives the pods that mount it.",
    "必要な容量のストレージを要求します。マウントしたPodがなくなっても、データは残ります。",
  ],
  persistentvolumes: [
    "A piece of storage in the cluster. It is bound to one claim at a time.",
    "クラスター内のストレージの実体です。一度に1つのPersistentVolumeClaimにだけバインドされます。",
  ],
  "storageclasses.storage.k8s.io": [
    "Describes a type of storage. Its provisioner creates a volume for each claim that names it.",
    "ストレージの種類を定義します。要求があると、プロビジョナーがボリュームを作成します。",
  ],
  namespaces: [
    "Divides a cluster between teams or applications. Names, permissions and quotas apply within it.",
    "クラスターをチームやアプリケーションごとに分割します。名前、権限、クォータはNamespaceごとに管理されます。",
  ],
  events: [
    "A component's report about an object. Events expire after an hour by default.",
    "コンポーネントがオブジェクトについて報告した出来事です。デフォルトでは1時間後に削除されます。",
  ],
};

export type ComponentName = keyof typeof COMPONENTS;

export function componentText(name: ComponentName): string {
  const [english, japanese] = COMPONENTS[name];
  return t(english, japanese);
}

/** Empty for a kind that is not explained. */
export function kindText(kind: Kind | undefined): string {
  const texts = kind && KINDS[resourceOf(kind)];
  return texts ? t(...texts) : "";
}
