/** Fetches the URL of `kubectl -f`, after the learner agrees. */
import { IS_PLAYGROUND } from "../lib/site";
import { t } from "../lib/text";
import { newWorker } from "../lib/workers";
import { Dialog } from "../ui/controls";
import type { Download } from "./download-worker";
import { askUser } from "./questions";

/** The examples of kubernetes.io come from their repository, whose files any page may read. */
const EXAMPLES = /^https?:\/\/(?:k8s|kubernetes)\.io\/examples\//;
const REPOSITORY = "https://raw.githubusercontent.com/kubernetes/website/main/content/en/examples/";
/** The origins for which the learner wants no further question, until the page is loaded again. */
const allowed = new Set<string>();

const byHand = () =>
  t(
    "Open the URL in another tab, save the file, and drop it onto this page.",
    "URLを別のタブで開いてファイルを保存し、このページにドロップしてください。",
  );

export async function fetchManifest(
  { url: given }: { url: string },
  ended: AbortSignal,
): Promise<{ text: string } | { error: string }> {
  if (!IS_PLAYGROUND)
    return {
      error: t("the dashboard contacts no other site. ", "ダッシュボードはほかのサイトに接続しません。") + byHand(),
    };
  const url = URL.canParse(given) ? new URL(given.replace(EXAMPLES, REPOSITORY)) : null;
  if (!url || !/^https?:$/.test(url.protocol) || url.username || url.password)
    return {
      error: t(
        "give an HTTP URL without a user or password",
        "ユーザー名やパスワードを含まないHTTPのURLを指定してください",
      ),
    };
  if (!allowed.has(url.origin) && !(await askUser<true>(ended, (reply) => <Consent url={url} reply={reply} />)))
    return { error: t("the download was cancelled", "ダウンロードを中止しました") };
  const result = await download(url, ended);
  if ("text" in result) return result;
  if ("status" in result) return { error: `server reported status code=${result.status}` };
  const errors = {
    size: t("it is larger than 4 MiB", "サイズが4 MiBを超えています"),
    timeout: t(`${url.host} did not respond in time`, `${url.host}からの応答がタイムアウトしました`),
    blocked:
      t(
        `${url.host} does not let other pages read it (CORS), or cannot be reached. `,
        `${url.host}がほかのページからの読み込みを許可していない（CORS）か、接続できません。`,
      ) + byHand(),
  };
  return { error: errors[result.failure] };
}

function download(url: URL, ended: AbortSignal): Promise<Download> {
  const worker = newWorker("download.js");
  return new Promise<Download>((resolve) => {
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = () => resolve({ failure: "blocked" });
    ended.addEventListener("abort", () => resolve({ failure: "timeout" }));
    worker.postMessage(url.href);
  }).finally(() => worker.terminate());
}

function Consent({ url, reply }: { url: URL; reply(agrees: true | null): void }) {
  const allowSite = () => {
    allowed.add(url.origin);
    reply(true);
  };
  return (
    <Dialog title={t("Download this file?", "このファイルをダウンロードしますか？")} onClose={() => reply(null)}>
      <code class="address">{url.href}</code>
      <p>
        {t(
          `${url.host} will see your IP address. No cookies or passwords are sent.`,
          `${url.host}にあなたのIPアドレスが伝わります。Cookieやパスワードは送信しません。`,
        )}
      </p>
      <div class="buttons">
        <button type="button" onClick={() => reply(null)}>
          {t("Cancel", "キャンセル")}
        </button>
        <button type="button" class="primary" onClick={() => reply(true)}>
          {t("Download", "ダウンロード")}
        </button>
        <button type="button" onClick={allowSite}>
          {t("Allow this site until I reload", "再読み込みまでこのサイトを許可")}
        </button>
      </div>
    </Dialog>
  );
}
