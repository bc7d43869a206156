/** What is broken, in a line for each root cause. It takes no space while nothing is. */

import { namespace, outage } from "../../api/cluster";
import { useCall } from "../../api/use-call";
import { isExamRunning } from "../../lib/exam";
import { href } from "../../lib/router";
import { count, several, t } from "../../lib/text";
import { forThisCluster } from "../../ui/controls";
import { HealthMark } from "../../ui/health";
import { Card } from "../../ui/layout";
import { WithCode } from "../../ui/message";
import { presses } from "./stop-button";

const SHOWN = 3;

export function Broken() {
  const params = { namespace: namespace(), kubectl: forThisCluster(["kubectl"]) };
  const { data } = useCall("findings", isExamRunning.value ? null : params, { everyMs: 5000, refresh: presses.value });
  const findings = data?.findings ?? [];
  if (findings.length === 0 || outage.value) return null;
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
              <a href={href(["why"])}>
                <strong>{root ? `${root.kind} ${root.name}` : found.reason}</strong>
              </a>
              <span title={message} lang={message === found.message ? "en" : "ja"}>
                {found.state === "unknown" && t("possibly: ", "（未確定）")}
                <WithCode text={message} />
              </span>
              {isStopped && <code>{found.parameters.command}</code>}
            </li>
          );
        })}
        {findings.length > SHOWN && (
          <li>
            <a href={href(["why"])}>{t(`${more} more`, `ほか${more}件`)}</a>
          </li>
        )}
      </ul>
    </Card>
  );
}
