/** An object as YAML. An edit is saved only after a dry run, whose result is shown as a difference. */

import { useCallback, useState } from "preact/hooks";
import { canWrite, named, resourceOf } from "../../api/cluster";
import { call, type Problem, problemOf } from "../../api/http";
import { usePermissions } from "../../api/permissions";
import type { Ref } from "../../api/types";
import { useCall } from "../../api/use-call";
import { t } from "../../lib/text";
import { guardUnload } from "../../lib/unsaved";
import { JourneyLink } from "../../parts/run-command";
import { Code, DiffLines } from "../../ui/code";
import { agreesToDiscardEdits } from "../../ui/confirmation";
import { Checkbox, CommandLine, Dialog } from "../../ui/controls";
import { HealthBadge } from "../../ui/health";
import { Await, ProblemNote } from "../../ui/status";
import { kubectlOn } from "./actions";

interface Draft {
  original: string;
  text: string;
}

/** Unsaved edits by object. They outlive a visit to another view, and the browser asks before it drops them. */
const drafts = new Map<string, Draft>();
guardUnload(() => [...drafts.values()].some((draft) => draft.text !== draft.original));

export function YamlView({ target, version }: { target: Ref; version: string }) {
  const key = JSON.stringify(named(target));
  const [reveal, setReveal] = useState(false);
  const [mode, setMode] = useState<"view" | "edit" | "saved">(drafts.has(key) ? "edit" : "view");
  /** The object's version before the edit. */
  const [editedVersion, setEditedVersion] = useState(version);
  const result = useCall("yaml", { ...named(target), reveal }, { refresh: version });
  const permitted = usePermissions(target, ["update"])("update");
  const edit = (text: string) => {
    drafts.set(key, { original: text, text });
    setEditedVersion(version);
    setMode("edit");
  };
  const end = (isSaved: boolean) => {
    drafts.delete(key);
    setMode(isSaved ? "saved" : "view");
  };
  const draft = drafts.get(key);
  if (draft) return <Editor target={target} draft={draft} onEnd={end} />;
  return (
    <Await result={result}>
      {({ text, redacted }) => (
        <div class="card">
          <div class="toolbar">
            {canWrite() && target.kind.verbs.includes("update") && (
              <button type="button" {...permitted} disabled={redacted || permitted.disabled} onClick={() => edit(text)}>
                {t("Edit", "編集")}
              </button>
            )}
            {(redacted || reveal) && (
              <Checkbox label={t("Show secret values", "Secretの値を表示")} checked={reveal} onChange={setReveal} />
            )}
            <span role="status">
              {mode === "saved" && <HealthBadge health="ok" text={t("Saved", "保存しました")} />}
            </span>
            {mode === "saved" && (
              <JourneyLink
                namespace={target.namespace}
                resource={resourceOf(target.kind)}
                name={target.name}
                after={Number(editedVersion) || 0}
              />
            )}
            <CommandLine words={["kubectl", ...kubectlOn(target, ["get"], "--output=yaml")]} />
          </div>
          <Code label="YAML" text={text} />
        </div>
      )}
    </Await>
  );
}

function Editor({ target, draft, onEnd }: { target: Ref; draft: Draft; onEnd(isSaved: boolean): void }) {
  const setText = useCallback((text: string) => void Object.assign(draft, { text }), [draft]);
  const [review, setReview] = useState<{ sent: Draft; diff: string[] } | null>(null);
  const [problem, setProblem] = useState<Problem | null>(null);
  const fail = (error: unknown) => {
    setReview(null);
    setProblem(problemOf(error));
  };
  const preview = () => {
    setProblem(null);
    const sent = { ...draft };
    call("preview", { ...named(target), ...sent }).then(({ diff }) => setReview({ sent, diff }), fail);
  };
  const discard = async () => {
    if (draft.text === draft.original || (await agreesToDiscardEdits())) onEnd(false);
  };
  const command = <CommandLine words={["kubectl", ...kubectlOn(target, ["edit"])]} />;
  return (
    <div class="card">
      <div class="toolbar">
        <button type="button" class="primary" onClick={preview}>
          {t("Review changes", "変更内容を確認")}
        </button>
        <button type="button" onClick={discard}>
          {t("Discard", "破棄")}
        </button>
        {command}
      </div>
      {problem && <ProblemNote problem={problem} />}
      <Code label={t("YAML editor", "YAMLエディター")} text={draft.text} onChange={setText} />
      {review && (
        <Dialog wide title={t("Review changes", "変更内容を確認")} onClose={() => setReview(null)}>
          <p>
            {review.diff.length > 0
              ? t(
                  "The API server accepted the edit in a dry run. Saving will change this:",
                  "APIサーバーでのドライランに成功しました。保存すると、次のように変更されます。",
                )
              : t("The edit changes nothing.", "変更される内容はありません。")}
          </p>
          {review.diff.length > 0 && <DiffLines lines={review.diff} />}
          {command}
          <div class="buttons">
            <button
              type="button"
              class="primary"
              disabled={review.diff.length === 0}
              onClick={() => call("save", { ...named(target), ...review.sent }).then(() => onEnd(true), fail)}
            >
              {t("Save", "保存")}
            </button>
          </div>
        </Dialog>
      )}
    </div>
  );
}
