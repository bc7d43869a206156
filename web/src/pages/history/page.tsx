import { kinds, namespace, oneNamespace, resourceOf } from "../../api/cluster";
import { href, param, segments, setParams } from "../../lib/router";
import { t } from "../../lib/text";
import { ChangeList } from "../../parts/change-list";
import { ConfigUses } from "../../parts/config-uses";
import { Search, Select } from "../../ui/controls";
import { Card, PageHeader, Tabs } from "../../ui/layout";
import { PastMoment } from "./moment";

export function HistoryPage() {
  const [, view = ""] = segments();
  const tab = (path: string, label: string) => ({
    label,
    url: href(path ? ["history", path] : ["history"]),
    current: view === path,
  });
  const shown = oneNamespace();
  return (
    <div class="page">
      <PageHeader
        title={t("History", "変更履歴")}
        lead={t(
          "Who changed what, and what it was before, from the API server's journal.",
          "誰が何を変更し、変更前はどうだったかを、APIサーバーのジャーナルから表示します。",
        )}
      />
      <Tabs
        label={t("Views", "表示")}
        tabs={[
          tab("", t("Changes", "変更")),
          tab("moment", t("A past moment", "過去の状態")),
          tab("configmaps", t("Old ConfigMaps", "古いConfigMap")),
        ]}
      />
      {view === "moment" && <PastMoment key={shown} namespace={shown} />}
      {view === "configmaps" && (
        <Card title={t(`ConfigMaps in use in ${shown}`, `${shown}で使用中のConfigMap`)}>
          <ConfigUses namespace={shown} />
        </Card>
      )}
      {view === "" && <AllChanges />}
    </div>
  );
}

function AllChanges() {
  const [resource, name] = [param("resource"), param("name")];
  const resources = kinds.value.filter((kind) => kind.verbs.includes("watch")).map(resourceOf);
  const options = resources.sort().map((each): [string, string] => [each, each]);
  return (
    <ChangeList query={{ namespace: namespace(), resource, name }}>
      <Select
        label={t("Kind", "種類")}
        value={resource}
        options={[["", t("All", "すべて")], ...options]}
        onChange={(chosen) => setParams({ resource: chosen, name: "", before: 0 })}
      />
      {resource && (
        <Search
          label={t("Exact name", "名前（完全一致）")}
          value={name}
          onChange={(typed) => setParams({ name: typed, before: 0 })}
        />
      )}
    </ChangeList>
  );
}
