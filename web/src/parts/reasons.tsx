/** Japanese sentences for the reasons that `kajitori why` reports. Its own sentences have the details, in English. */
import { language } from "../lib/preferences";

const PULL = "イメージを取得できません。イメージ名とタグ、レジストリへの接続、imagePullSecretsを確認してください。";

const JAPANESE = new Map(
  Object.entries({
    Unschedulable: "Podの条件を満たすノードがありません。",
    SchedulingGated: "スケジューリングゲートが外されるまで、Podは配置されません。",
    Preempting: "優先度の低いPodを退避させて、空きを作ろうとしています。",
    Queued: "スケジューリングの順番を待っています。",
    NotAttempted: "どのスケジューラーも、このPodをまだ処理していません。",
    ErrImagePull: PULL,
    ImagePullBackOff: PULL,
    InvalidImageName: "イメージ名の形式が正しくありません。",
    ErrImageNeverPull: "イメージがノードになく、imagePullPolicyにより取得もできません。",
    CreateContainerConfigError: "Podの定義からコンテナの設定を作成できません。詳しい原因は次のメッセージにあります。",
    StartError: "コンテナのコマンドを実行できません。",
    CrashLoopBackOff: "コンテナが終了と再起動を繰り返しています。再起動前のログを確認してください。",
    OOMKilled: "メモリ不足のため、コンテナが強制終了されました。",
    Unhealthy: "Probe（ヘルスチェック）に失敗しています。",
    Initializing: "Initコンテナの完了を待っています。",
    FailedMount: "ボリュームをマウントできません。",
    FailedAttachVolume: "ボリュームをノードにアタッチできません。",
    FailedCreatePodSandBox: "Podの実行環境やネットワークを準備できません。",
    StorageClassNotFound: "PersistentVolumeClaimが指定しているStorageClassが存在しません。",
    Evicted: "ノードのリソース不足により、Podが退避されました。",
    NodeNotReady: "Podが配置されたノードがReadyではありません。",
    FailedCreate: "コントローラーによるPodの作成が、APIサーバーに拒否されました。",
    ProgressDeadlineExceeded: "ロールアウトが期限内に進みませんでした。",
    BackoffLimitExceeded: "再試行の回数が上限に達しました。",
    Paused: "ロールアウトが一時停止されています。",
    Suspended: "実行が一時停止されています。",
    Finalizers: "ファイナライザーの完了を待っているため、削除が終わりません。",

    Matched: "リクエストに一致するルールがあります。",
    NoRule: "リクエストに一致するルールがありません。",
    Redirect: "リクエストはリダイレクトされます。",
    NoIngressClass: "このIngressを処理するコントローラーがありません。",
    NoBackend: "転送先のServiceが指定されていません。",
    Port: "このServiceがリクエストをPodへ転送します。",
    NoService: "転送先のServiceが存在しません。",
    NoPort: "指定されたポートがありません。",
    UndeclaredPort: "転送先のポートが、コンテナのportsに宣言されていません。",
    NoPods: "Serviceのセレクターに一致するPodがありません。",
    NoEndpoints: "準備ができたエンドポイントがありません。",
    Ready: "通信を受け付ける準備ができています。",
    NotReady: "Podの準備ができていないため、通信は届きません。",
    Address: "PodにIPアドレスが割り当てられています。",
    NoAddress: "通信に使えるIPアドレスがありません。",
    Allowed: "このNetworkPolicyが通信を許可しています。",
    NotIsolated: "この方向の通信を制限するNetworkPolicyはありません。",
    Isolated: "NetworkPolicyの対象ですが、この通信を許可するルールがありません。",
    Forbidden: "権限がないため、確認できません。",
  }),
);

/** A message, below its Japanese gist if the page is in Japanese. */
export function Reason({ reason, message }: { reason: string; message: string }) {
  const gist = language.value === "ja" && JAPANESE.get(reason);
  return (
    <>
      {gist && <p>{gist}</p>}
      <p lang="en" class={gist ? "muted" : ""}>
        {message}
      </p>
    </>
  );
}
