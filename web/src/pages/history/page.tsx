import { kindOf, kinds, namespace, resourceOf } from "../../api/cluster";
import { useRows } from "../../api/rows";
import { here, param, setParams } from "../../lib/router";
import { t } from "../../lib/text";
import { ChangeList } from "../../parts/change-list";
import { ConfigUses } from "../../parts/config-uses";
import { Search, Select } from "../../ui/controls";
import { Card, TabbedPage } from "../../ui/layout";
import { PastMoment } from "./moment";

export function HistoryPage() {
  const shown = namespace();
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
          content: shown ? <PastMoment key={shown} namespace={shown} /> : <NamespaceChoice />,
        },
        {
          path: "configmaps",
          label: t("Old ConfigMaps", "未反映のConfigMap"),
          content: (
            <Card
              title={
                shown
                  ? t(`ConfigMaps in use in ${shown}`, `${shown}で使用中のConfigMap`)
                  : t("ConfigMaps in use in all namespaces", "すべてのNamespaceで使用中のConfigMap")
              }
            >
              <ConfigUses namespace={shown} />
            </Card>
          ),
        },
      ]}
    />
  );
}

function NamespaceChoice() {
  const names = useRows({ kind: kindOf("namespaces") }).rows.map((row) => row.name);
  return (
    <Card title={t("Choose a namespace", "Namespaceを選んでください")}>
      <p class="muted">
        {t("A past moment shows one namespace at a time.", "過去の状態は、Namespaceごとに表示します。")}
      </p>
      <div class="buttons">
        {names.sort().map((name) => (
          <a key={name} class="button" href={here({ namespace: name })}>
            {name}
          </a>
        ))}
      </div>
    </Card>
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
