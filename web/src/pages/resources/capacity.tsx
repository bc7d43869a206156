/** What decides whether a pod fits on a node: its resources and its taints. */
import type { KubeObject } from "../../api/types";
import { useCall } from "../../api/use-call";
import { bytes, cores, count, t } from "../../lib/text";
import { Card, Table } from "../../ui/layout";
import { Await } from "../../ui/status";

const REFRESH_MS = 5000;

function formatOf(resource: string): (amount: number) => string {
  return resource === "cpu" ? cores : /^(memory|ephemeral-storage|hugepages-.*)$/.test(resource) ? bytes : count;
}

export function Capacity({ name, node }: { name: string; node: KubeObject }) {
  const result = useCall("nodeResources", { name }, { everyMs: REFRESH_MS });
  const taints = node.spec?.taints ?? [];
  const head = [
    t("Resource", "リソース"),
    t("Capacity", "容量"),
    t("Allocatable", "割り当て可能"),
    t("Requested by pods", "Podの要求の合計"),
  ];
  return (
    <Card title={t("Capacity and taints", "容量とTaint")}>
      <Await result={result}>
        {(resources) => (
          <Table
            head={head}
            rows={resources.map(({ name, capacity, allocatable, requested }) => {
              const format = formatOf(name);
              const share = allocatable ? ` (${Math.round((100 * (requested ?? 0)) / allocatable)}%)` : "";
              const used = requested === null ? t("not permitted", "権限がありません") : format(requested) + share;
              return [name, format(capacity), format(allocatable), used];
            })}
          />
        )}
      </Await>
      <h3>{t("Taints", "Taint")}</h3>
      {taints.length === 0 ? (
        <p class="muted">{t("This node has no taints.", "このノードにTaintはありません。")}</p>
      ) : (
        <ul class="labels">
          {taints.map(({ key, value, effect }) => (
            <li key={`${key}:${effect}`}>{`${key}${value ? `=${value}` : ""}:${effect}`}</li>
          ))}
        </ul>
      )}
    </Card>
  );
}
