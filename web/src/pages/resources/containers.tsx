/** The containers of a pod, with the facts that explain restarts. */
import type { Container, ContainerState, ContainerStatus, KubeObject, Probe } from "../../api/types";
import { clockTime, t } from "../../lib/text";
import { Card, FactList } from "../../ui/layout";

function stateText({ running, waiting, terminated }: ContainerState = {}): string {
  if (running) return t(`Running since ${clockTime(running.startedAt)}`, `${clockTime(running.startedAt)}から実行中`);
  if (!terminated) return [waiting?.reason, waiting?.message].filter(Boolean).join(": ");
  const { reason, exitCode, finishedAt } = terminated;
  const parts = [reason, t(`exit code ${exitCode}`, `終了コード ${exitCode}`), finishedAt && clockTime(finishedAt)];
  return parts.filter(Boolean).join(" · ");
}

function probeText(probe: Probe | undefined): string {
  if (!probe) return "";
  const { httpGet, tcpSocket, grpc, exec, periodSeconds, failureThreshold } = probe;
  const check =
    (httpGet && `GET :${httpGet.port}${httpGet.path ?? "/"}`) ||
    (tcpSocket && `TCP :${tcpSocket.port}`) ||
    (grpc && `gRPC :${grpc.port}`) ||
    exec?.command?.join(" ");
  const timing = t(
    `every ${periodSeconds} s, ${failureThreshold} failures count`,
    `${periodSeconds}秒ごと、${failureThreshold}回連続の失敗で異常と判定`,
  );
  return `${check} · ${timing}`;
}

function amounts(values: Record<string, string> = {}): string {
  return Object.entries(values)
    .map(([name, amount]) => `${name} ${amount}`)
    .join(", ");
}

function factsOf(container: Container, status: ContainerStatus | undefined): [string, string][] {
  const { image = "", resources, ports = [], volumeMounts = [] } = container;
  const readOnly = t(" (read-only)", "（読み取り専用）");
  const mounts = volumeMounts.map((each) => `${each.mountPath} ← ${each.name}${each.readOnly ? readOnly : ""}`);
  return [
    [t("Image", "イメージ"), image],
    [t("State", "状態"), stateText(status?.state)],
    [t("Restarts", "再起動"), String(status?.restartCount || "")],
    [t("Last termination", "前回の終了"), stateText(status?.lastState)],
    [t("Requests", "要求（requests）"), amounts(resources?.requests) || t("none", "なし")],
    [t("Limits", "制限（limits）"), amounts(resources?.limits) || t("none", "なし")],
    [t("Ports", "ポート"), ports.map((port) => `${port.containerPort}/${port.protocol}`).join(", ")],
    ["Startup Probe", probeText(container.startupProbe)],
    ["Readiness Probe", probeText(container.readinessProbe)],
    ["Liveness Probe", probeText(container.livenessProbe)],
    [t("Mounts", "マウント"), mounts.join("\n")],
  ];
}

export function Containers({ pod: { spec = {}, status = {} } }: { pod: KubeObject }) {
  const groups: [string, Container[] | undefined, ContainerStatus[] | undefined][] = [
    [t(" (init container)", "（Initコンテナ）"), spec.initContainers, status.initContainerStatuses],
    ["", spec.containers, status.containerStatuses],
    [t(" (ephemeral)", "（エフェメラルコンテナ）"), spec.ephemeralContainers, status.ephemeralContainerStatuses],
  ];
  return (
    <Card title={t("Containers", "コンテナ")}>
      {groups.flatMap(([suffix, containers = [], statuses = []]) =>
        containers.map((container) => (
          <div key={container.name} class="container">
            <h3>{container.name + suffix}</h3>
            <FactList
              facts={factsOf(
                container,
                statuses.find(({ name }) => name === container.name),
              )}
            />
          </div>
        )),
      )}
    </Card>
  );
}
