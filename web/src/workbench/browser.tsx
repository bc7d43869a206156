/** The browser pane, for the pages of the playground's pods. */

import { useLayoutEffect, useRef } from "preact/hooks";
import { t } from "../lib/text";
import { IconButton } from "../ui/controls";
import { Message } from "../ui/message";
import {
  address,
  allowScripts,
  asksForScripts,
  browse,
  FRAME,
  followBlocked,
  forgetFrame,
  goBack,
  isLoading,
  notes,
  obey,
  reload,
  shown,
  visited,
} from "./browsing";

export default function BrowserPane() {
  const { id, response } = shown.value ?? {};
  return (
    <section class="pane browser-pane" aria-label={t("Browser", "ブラウザー")} aria-busy={isLoading.value}>
      <form
        class="pane-bar"
        onSubmit={(event) => {
          event.preventDefault();
          void browse(address.value);
        }}
      >
        <IconButton icon="previous" label={t("Back", "戻る")} disabled={visited.value.length < 2} onClick={goBack} />
        <IconButton icon="controller" label={t("Reload", "再読み込み")} disabled={!response} onClick={reload} />
        <input
          aria-label={t("Address", "アドレス")}
          placeholder="http://localhost:8080"
          inputMode="url"
          autocapitalize="off"
          spellcheck={false}
          required
          value={address.value}
          onInput={(event) => {
            address.value = event.currentTarget.value;
          }}
        />
        <button type="submit">{t("Go", "開く")}</button>
      </form>
      {!response && (
        <p class="blank">
          {t(
            "Enter the host of an Ingress, or the address of a NodePort, a LoadBalancer or a forwarded port.",
            "Ingressのホストか、NodePort、LoadBalancer、転送したポートのアドレスを入力してください。",
          )}
        </p>
      )}
      {response?.fault && (
        <p class="blank" role="alert">
          <strong>{t("This page cannot be reached", "このページには接続できません")}</strong>
          <Message text={response.reason || response.fault} />
        </p>
      )}
      {response && asksForScripts.value && (
        <p class="consent">
          {t(
            "This page has scripts. Run them if you trust its author: in some browsers, they could signal to a host on the Internet.",
            "このページにはスクリプトがあります。ブラウザーによっては、外部のサイトに情報が送信されるおそれがあります。作者を信頼できる場合だけ実行してください。",
          )}
          <button type="button" onClick={() => allowScripts(response)}>
            {t("Run scripts", "実行する")}
          </button>
        </p>
      )}
      {response && !response.fault && <Frame key={id} />}
      <footer>
        <p role="status">
          {isLoading.value
            ? t("Loading…", "読み込んでいます…")
            : response?.server
              ? t(
                  `${response.status} from ${response.server}`,
                  `${response.server} が応答しました（${response.status}）`,
                )
              : response?.status || ""}
        </p>
        {notes.value.length > 0 && (
          <details open={notes.value.length === 1}>
            <summary>{t(`Notes (${notes.value.length})`, `注意（${notes.value.length}件）`)}</summary>
            {notes.value.map((note) => (
              <p key={note}>{note}</p>
            ))}
          </details>
        )}
      </footer>
    </section>
  );
}

/** `frame.html` only holds the sandboxed frame, so that its policy keeps that one from going anywhere. */
function Frame() {
  const frame = useRef<HTMLIFrameElement>(null);
  useLayoutEffect(() => {
    const onBlocked = (event: SecurityPolicyViolationEvent) => followBlocked(event.blockedURI);
    const receive = ({ source, data, ports }: MessageEvent) => {
      const holder = frame.current?.contentWindow;
      if (!source || source !== holder?.[0]) return;
      holder.addEventListener("securitypolicyviolation", onBlocked);
      obey(data, (response) => ports[0]?.postMessage(response)).catch(() => ports[0]?.close());
    };
    forgetFrame();
    addEventListener("message", receive);
    return () => removeEventListener("message", receive);
  }, []);
  return <iframe ref={frame} src={FRAME} title={t("The pod's page", "Podのページ")} />;
}
