import { useState } from "preact/hooks";
import { EXPLAINED, kindOf, namespace } from "../../api/cluster";
import { useManyRows } from "../../api/rows";
import { sortedBy } from "../../lib/collections";
import { count, t } from "../../lib/text";
import { Why } from "../../parts/explanation";
import { CommandLine } from "../../ui/controls";
import { Card, Empty, Notes, TabbedPage } from "../../ui/layout";
import { Loading } from "../../ui/status";
import { ConnectionCheck, UrlCheck } from "./traffic";

const PAGE = 8;

export function WhyPage() {
  return (
    <TabbedPage
      title={t("Why", "原因の調査")}
      lead={t(
        "Why a pod does not run, or a request does not arrive, and what would fix it.",
        "Podが動かない理由や通信が届かない理由と、その対処方法を調べます。原因の詳細は英語で表示されます。",
      )}
      views={[
        { path: "", label: t("Pods and workloads", "Podとワークロード"), content: <Unhealthy /> },
        { path: "url", label: t("A URL", "URL"), content: <UrlCheck /> },
        { path: "connection", label: t("Pod to pod", "Pod間の通信"), content: <ConnectionCheck /> },
      ]}
    />
  );
}

/** Every unhealthy object is explained, either by itself or below its unhealthy owner. */
function Unhealthy() {
  const lists = useManyRows(
    EXPLAINED.map((resource) => ({ kind: kindOf(resource), namespace: namespace(), unhealthy: true })),
  );
  const [shown, setShown] = useState(PAGE);
  const notes = lists.flatMap((list) => list.error?.message ?? []);
  if (lists.some((list) => !list.synced && !list.error)) return <Loading />;
  const rows = lists.flatMap((list) => list.rows);
  const ids = new Set(rows.map((row) => row.id));
  const roots = sortedBy(
    rows.filter((row) => !ids.has(row.owner)),
    (row) => `${row.namespace} ${row.name}`,
  );
  const more = count(roots.length - shown);
  return (
    <div class="stack">
      {roots.length === 0 && notes.length === 0 && (
        <Empty icon="check" title={t("All pods and workloads are healthy", "すべてのPodとワークロードが正常です")} />
      )}
      {roots.slice(0, shown).map((row) => (
        <Card
          key={row.id}
          title={`${row.namespace} / ${row.name}`}
          aside={
            <CommandLine
              words={["kajitori", "why", `${row.kind.kind.toLowerCase()}/${row.name}`, "-n", row.namespace]}
            />
          }
        >
          <Why target={row} version={row.version} />
        </Card>
      ))}
      {roots.length > shown && (
        <button type="button" onClick={() => setShown(shown + PAGE)}>
          {t(`${more} more`, `ほか${more}件`)}
        </button>
      )}
      <Notes notes={notes} />
    </div>
  );
}
