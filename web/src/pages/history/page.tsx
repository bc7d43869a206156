import { kinds, namespace, oneNamespace, resourceOf } from "../../api/cluster";
import { param, setParams } from "../../lib/router";
import { t } from "../../lib/text";
import { ChangeList } from "../../parts/change-list";
import { ConfigUses } from "../../parts/config-uses";
import { Search, Select } from "../../ui/controls";
import { Card, TabbedPage } from "../../ui/layout";
import { PastMoment } from "./moment";

export function HistoryPage() {
  const shown = oneNamespace();
  return (
    <TabbedPage
      title={t("History", "変更履歴")}
      lead={t(
        "Who changed what, and what it was before, from the API server's journal.",
        "誰が何を変更し、変更前はどうだったかを、APIサーバーのジャーナルから表示します。",
      )}
      views={[
        { path: "", label: t("Changes", "変更"), content: <AllChanges /> },
        {
          path: "moment",
          label: t("A past moment", "過去の状態"),
          content: <PastMoment key={shown} namespace={shown} />,
        },
        {
          path: "configmaps",
          label: t("Old ConfigMaps", "未反映のConfigMap"),
          content: (
            <Card title={t(`ConfigMaps in use in ${shown}`, `${shown}で使用中のConfigMap`)}>
              <ConfigUses namespace={shown} />
            </Card>
          ),
        },
      ]}
    />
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
