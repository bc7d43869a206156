/** The playground's page: progress while the cluster starts, then the dashboard. */

import { computed, effect } from "@preact/signals";
import { render } from "preact";
import { followCluster } from "../api/cluster";
import { setTransport } from "../api/http";
import { App } from "../app";
import { segments } from "../lib/router";
import { ICON } from "../lib/site";
import { t } from "../lib/text";
import { Message } from "../ui/message";
import { lazy } from "../ui/status";
import { UndoButton, WorkButton } from "../work/dialog";
import { followFiles } from "../workbench/sync";
import { isFrozen, restart, startWorker, state, transport } from "./connection";
import { downloads } from "./engines";
import { ResetButton } from "./reset";
import { SharedManifest } from "./sharing";
import { addSiteFiles } from "./site-files";

/** The share of the bar at which a stage begins. The download has the share before the second. */
const BEGINS = { download: 0, python: 0.7, cluster: 0.8 };

const ResultsPage = lazy(() => import("../work/results"));
const showsResults = computed(() => segments()[0] === "results");

export function start(): void {
  setTransport(transport);
  document.body.replaceChildren();
  render(<Site />, document.body);
  // A teacher's page of results must neither download the cluster nor take it from another tab.
  once(
    () => !showsResults.value,
    () => {
      startWorker();
      addSiteFiles();
    },
  );
  once(() => state.value.ready === true, followCluster);
  once(() => state.value.ready === true, followFiles);
}

/** Runs the action when the signals that `holds` reads first make it true. */
function once(holds: () => boolean, action: () => void): void {
  effect(function () {
    if (!holds()) return;
    this.dispose();
    queueMicrotask(action);
  });
}

const Site = () => (showsResults.value ? <ResultsPage /> : <Playground />);

function Playground() {
  const { ready, failed, displaced, unsaved } = state.value;
  if (ready && !failed && !displaced) {
    return (
      <>
        <Downloads />
        <App
          tools={
            <div class="buttons">
              <WorkButton />
              <ResetButton />
            </div>
          }
        >
          {unsaved && (
            <p class="outage" role="alert">
              <strong>{t("The browser does not save the cluster.", "ブラウザーがクラスターを保存できません。")}</strong>
              {t("A reload loses the changes from now on.", "再読み込みすると、これ以降の変更は失われます。")}
              <small lang="en">{unsaved}</small>
            </p>
          )}
          {isFrozen.value && <Frozen />}
          <SharedManifest />
        </App>
      </>
    );
  }
  return (
    <main>
      <div class="card narrow starting">
        <h1>
          <img src={ICON} alt="" width={36} height={36} />
          {t("Kajitori playground", "Kajitoriプレイグラウンド")}
        </h1>
        {failed ? <Failed reason={failed} /> : displaced ? <Displaced /> : <Progress />}
        <a href="licenses.txt">
          <small>{t("Licences", "ライセンス")}</small>
        </a>
      </div>
    </main>
  );
}

function Downloads() {
  return Object.entries(downloads.value).map(([name, share]) => (
    <label key={name} class="engine-download">
      {t(`Downloading the engine for ${name}…`, `${name}のエンジンをダウンロードしています…`)}
      <progress value={share} />
    </label>
  ));
}

function Progress() {
  const { stage = "download", share = 0 } = state.value;
  const label = {
    download: t("Downloading…", "ダウンロードしています…"),
    python: t("Starting Python…", "Pythonを起動しています…"),
    cluster: t("Starting the control plane and the nodes…", "コントロールプレーンとノードを起動しています…"),
  }[stage];
  return (
    <>
      <p>
        {t(
          "A Kubernetes cluster is starting in this tab. It runs on your computer, and sends nothing to any server.",
          "このタブの中でKubernetesクラスターを起動しています。クラスターはお使いのコンピューター上で動作し、サーバーには何も送信しません。",
        )}
      </p>
      <progress aria-label={label} value={BEGINS[stage] || share * BEGINS.python} />
      <div class="card-header">
        <p class="muted" role="status">
          {label}
        </p>
        <ResetButton />
      </div>
      <UndoButton />
    </>
  );
}

function Frozen() {
  return (
    <p class="outage" role="alert">
      <strong>{t("The cluster is not responding.", "クラスターが応答していません。")}</strong>
      {t(
        "A scoring function that never returns causes this. A restart uninstalls it, and keeps the saved objects and your code.",
        "スコア関数の処理が終わらないと、この状態になります。再起動すると関数は解除されますが、保存済みのオブジェクトと入力したコードは残ります。",
      )}
      <button type="button" onClick={restart}>
        {t("Restart the cluster", "クラスターを再起動")}
      </button>
    </p>
  );
}

function Displaced() {
  return (
    <>
      <p role="alert">
        {t(
          "The cluster has moved to another tab. It runs in one tab at a time, and nothing is lost.",
          "クラスターは別のタブに移動しました。同時に実行できるタブは1つだけです。データは失われていません。",
        )}
      </p>
      <div class="buttons">
        <button type="button" class="primary" onClick={() => location.reload()}>
          {t("Continue here", "このタブで続ける")}
        </button>
      </div>
    </>
  );
}

function Failed({ reason }: { reason: string }) {
  return (
    <>
      <p class="problem" role="alert">
        <strong>{t("The cluster is not running.", "クラスターが動作していません。")}</strong>
        <Message text={reason.slice(-1000)} />
      </p>
      <p>
        {t(
          "Check the network and reload. If that does not help, reset the playground or update the browser.",
          "ネットワークを確認して、再読み込みしてください。解決しない場合は、リセットするかブラウザーを更新してください。",
        )}
      </p>
      <div class="buttons">
        <button type="button" class="primary" onClick={() => location.reload()}>
          {t("Reload", "再読み込み")}
        </button>
        <ResetButton />
      </div>
      <UndoButton />
    </>
  );
}
