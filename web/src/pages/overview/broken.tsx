/** What is broken, in a line for each root cause. It takes no space while nothing is. */
import { namespace } from "../../api/cluster";
import { useCall } from "../../api/use-call";
import { href } from "../../lib/router";
import { count, several, t } from "../../lib/text";
import { forThisCluster } from "../../ui/controls";
import { HealthMark } from "../../ui/health";
import { Card } from "../../ui/layout";

const SHOWN = 3;

export function Broken() {
  const params = { namespace: namespace(), kubectl: forThisCluster(["kubectl"]) };
  const findings = useCall("findings", params, { everyMs: 5000 }).data?.findings ?? [];
  if (findings.length === 0) return null;
  const more = count(findings.length - SHOWN);
  return (
    <Card
      title={t(`What is broken: ${several(findings.length, "finding")}`, `見つかった問題: ${count(findings.length)}件`)}
      aside={<a href={href(["why"])}>{t("Causes and fixes", "原因と対処")}</a>}
    >
      <ul class="broken">
        {findings.slice(0, SHOWN).map((found) => {
          const { root } = found;
          const message = t(found.message, found.ja.message);
          const isStopped = found.reason === "ComponentStopped";
          return (
            <li key={JSON.stringify([found.check, found.case, root, found.fix])}>
              <HealthMark health={found.state === "broken" ? "bad" : "waiting"} />
              <strong>{root ? `${root.kind} ${root.name}` : found.reason}</strong>
              <span title={message} lang={message === found.message ? "en" : "ja"}>
                {found.state === "unknown" && t("possibly: ", "（未確定）")}
                {message}
              </span>
              {isStopped && <code>{/`(.*?)`/.exec(found.fix)?.[1]}</code>}
            </li>
          );
        })}
        {findings.length > SHOWN && <li class="muted">{t(`${more} more`, `ほか${more}件`)}</li>}
      </ul>
    </Card>
  );
}
