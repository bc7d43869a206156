import { useState } from "preact/hooks";
import { kindNamed, namespace } from "../../api/cluster";
import type { Scan } from "../../api/types";
import { useCall } from "../../api/use-call";
import { count, t } from "../../lib/text";
import { Finding, notesOf } from "../../parts/cause";
import { ObjectLink } from "../../parts/object-link";
import { CommandLine, forThisCluster } from "../../ui/controls";
import { Card, Empty, Notes, TabbedPage } from "../../ui/layout";
import { Await } from "../../ui/status";
import { ConnectionCheck, UrlCheck } from "./traffic";

const PAGE = 8;

export function WhyPage() {
  return (
    <TabbedPage
      title={t("Why", "原因の調査")}
      lead={t(
        "What is broken, or why a request does not arrive, and what would fix it.",
        "問題の根本原因や通信が届かない理由と、その対処方法を調べます。",
      )}
      views={[
        { path: "", label: t("Findings", "見つかった問題"), content: <Findings /> },
        { path: "url", label: t("A URL", "URL"), content: <UrlCheck /> },
        { path: "connection", label: t("Pod to pod", "Pod間の通信"), content: <ConnectionCheck /> },
      ]}
    />
  );
}

function Findings() {
  const params = { namespace: namespace(), kubectl: forThisCluster(["kubectl"]) };
  const result = useCall("findings", params, { everyMs: 5000 });
  const [shown, setShown] = useState(PAGE);
  return (
    <Await result={result}>
      {(scan) => {
        const { ok, findings, progressing } = scan;
        const every = [...findings, ...progressing];
        const more = count(every.length - shown);
        return (
          <div class="stack">
            <div class="toolbar">
              <CommandLine words={["kajitori", "why", ...(namespace() ? ["-n", namespace()] : ["-A"])]} />
            </div>
            {ok && (
              <Empty
                icon="check"
                title={
                  namespace()
                    ? t(`Nothing is broken in ${namespace()}`, `${namespace()}に問題は見つかりませんでした`)
                    : t("Nothing is broken", "問題は見つかりませんでした")
                }
              />
            )}
            {every.slice(0, shown).map((each) => (
              <RootCause key={JSON.stringify([each.check, each.case, each.root, each.fix])} found={each} />
            ))}
            {every.length > shown && (
              <button type="button" onClick={() => setShown(shown + PAGE)}>
                {t(`${more} more`, `ほか${more}件`)}
              </button>
            )}
            <Notes notes={notesOf(scan)} />
          </div>
        );
      }}
    </Await>
  );
}

function RootCause({ found }: { found: Scan["findings"][number] }) {
  const { root, affected, affectedCount } = found;
  const others = affectedCount - affected.length;
  return (
    <Card title={root ? `${root.kind} ${[root.namespace, root.name].filter(Boolean).join("/")}` : found.reason}>
      <Finding cause={found} />
      <ul class="labels affected" aria-label={t("Affected objects", "影響を受けるオブジェクト")}>
        {affected.map((text) => {
          const [, kind = "", within = "", name = ""] = /^(\S+) (?:([^/]*)\/)?(.*)$/.exec(text) ?? [];
          return (
            <li key={text}>
              <span class="muted">{kind}</span> <ObjectLink kind={kindNamed(kind)} namespace={within} name={name} />
            </li>
          );
        })}
        {others > 0 && <li>{t(`${count(others)} more`, `ほか${count(others)}件`)}</li>}
      </ul>
    </Card>
  );
}
