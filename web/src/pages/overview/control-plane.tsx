/** The upper half of the diagram. A wire lights up when its component writes. */

import { about, kindOf, outage, version } from "../../api/cluster";
import { isUnhealthy, useRows } from "../../api/rows";
import type { ActorType, Change, Changes } from "../../api/types";
import { useCall } from "../../api/use-call";
import { IS_PLAYGROUND } from "../../lib/site";
import { count, now, t } from "../../lib/text";
import { describe } from "../../parts/change";
import { type ComponentName, componentText } from "../../parts/glossary";
import { HealthMark } from "../../ui/health";
import { Icon } from "../../ui/icon";
import { presses, StopButton } from "./stop-button";

const ACTIVE_MS = 3000;
const STOPPABLE: Partial<Record<ComponentName, string>> = {
  apiserver: "apiserver",
  controller: "controller-manager",
  scheduler: "scheduler",
};

export function Wire({ name, latest }: { name: string; latest: Change | undefined }) {
  const isActive = latest !== undefined && now.value - Date.parse(latest.time) < ACTIVE_MS;
  return (
    <div
      class={`wire by-${name} ${isActive ? "active" : ""}`}
      style={name === "kubelet" ? {} : { gridArea: `to-${name}` }}
    />
  );
}

interface ComponentProps {
  name: ComponentName;
  title: string;
  healthy?: boolean | null;
  /** Whether it has mirror pods, and none of them is ready. */
  lacksReadyPod?: boolean;
  fact: string | undefined;
}

function Component({ name, title, healthy, lacksReadyPod, fact: usualFact }: ComponentProps) {
  // A component keeps working when the kubelet beside it stops, but the node's pods then count as not ready.
  const isInDoubt = healthy === true && lacksReadyPod;
  let fact = usualFact;
  if (isInDoubt) fact = t("Responds, but its pod is not ready", "応答あり（PodはNotReady）");
  if (healthy === false) fact = t("Not working", "動作していません");
  const stoppable = STOPPABLE[name];
  return (
    <div
      class={`component by-${name} ${healthy === false ? "stopped" : ""} ${isInDoubt ? "in-doubt" : ""}`}
      style={{ gridArea: name }}
      title={componentText(name)}
    >
      <div class="headline">
        <span class="tile">
          <Icon name={name} />
        </span>
        <h3>{title}</h3>
        {typeof healthy === "boolean" && <HealthMark health={isInDoubt ? "waiting" : healthy ? "ok" : "bad"} />}
      </div>
      <p>{componentText(name)}</p>
      <div class="last-row">
        <p class="fact" title={fact}>
          {fact}
        </p>
        {stoppable && <StopButton component={stoppable} runs={healthy !== false} />}
      </div>
    </div>
  );
}

function storeFact(recent: Changes | undefined): string {
  return recent ? `${t("Revision", "リビジョン")} ${count(recent.revision)}` : "";
}

function storeTitle(store = "etcd"): string {
  const titles: Record<string, string> = {
    sqlite: t("Store (SQLite, in etcd's place)", "ストア（etcdの代わりにSQLite）"),
    memory: t("Store (memory, in etcd's place)", "ストア（etcdの代わりにメモリ）"),
    etcd: t("Store (etcd)", "ストア（etcd）"),
  };
  return titles[store] ?? t("Store", "ストア");
}

export function ControlPlane({ recent }: { recent: Changes | undefined }) {
  const reported = useCall("components", {}, { everyMs: IS_PLAYGROUND ? 2000 : 5000, refresh: presses.value }).data;
  const health = outage.value ? undefined : reported;
  const pods = useRows({ kind: kindOf("pods"), namespace: "kube-system", labels: "tier=control-plane" }).rows;
  const lacksReadyPod = (component: string) => {
    const own = pods.filter((pod) => pod.labels.split(" ").includes(`component=${component}`));
    return own.length > 0 && own.every((pod) => isUnhealthy(pod.health));
  };
  const latest = (type: ActorType) => recent?.items.find((change) => change.actor.type === type);
  const lastWrite = (type: ActorType) => {
    const change = latest(type);
    return change && describe(change);
  };
  const own = recent?.items.find((change) => change.user === about.value?.user);
  const isForeign = version.value !== "" && !version.value.includes("kajitori");
  return (
    <section class="control-plane">
      <div class="components">
        <h2>{t("Control plane", "コントロールプレーン")}</h2>
        <Component name="user" title={t("You", "ユーザー")} fact={own ? describe(own) : about.value?.user} />
        <Wire name="user" latest={own} />
        <Component
          name="apiserver"
          title={t("API server", "APIサーバー")}
          healthy={outage.value?.reason === "Disconnected" ? false : health?.apiserver}
          lacksReadyPod={lacksReadyPod("kube-apiserver")}
          fact={version.value}
        />
        <Wire name="store" latest={recent?.items[0]} />
        <Component
          name="store"
          title={storeTitle(recent?.store ?? (isForeign ? "etcd" : ""))}
          healthy={health?.store}
          fact={storeFact(recent)}
        />
        <Wire name="controller" latest={latest("controller")} />
        <Component
          name="controller"
          title={t("Controller manager", "コントローラーマネージャー")}
          healthy={health?.controllers}
          lacksReadyPod={lacksReadyPod("kube-controller-manager")}
          fact={lastWrite("controller")}
        />
        <Wire name="scheduler" latest={latest("scheduler")} />
        <Component
          name="scheduler"
          title={t("Scheduler", "スケジューラー")}
          healthy={health?.scheduler}
          lacksReadyPod={lacksReadyPod("kube-scheduler")}
          fact={lastWrite("scheduler")}
        />
      </div>
    </section>
  );
}
