/** The editor that `vi FILE` and `kubectl edit` open. */

import { useEffect, useState } from "preact/hooks";
import { t } from "../lib/text";
import { guardUnload } from "../lib/unsaved";
import { Code } from "../ui/code";
import { agreesToDiscardEdits } from "../ui/confirmation";
import { Dialog } from "../ui/controls";
import { askUser } from "./questions";

type Edited = { name: string; text: string };

let hasEdits = false;
guardUnload(() => hasEdits);

/** The new text; null if it was not saved. */
export function editFile(file: Edited, ended: AbortSignal): Promise<string | null> {
  return askUser<string>(ended, (reply) => <EditDialog {...file} reply={reply} />);
}

function EditDialog({ name, text: original, reply }: Edited & { reply(text: string | null): void }) {
  const [text, setText] = useState(original);
  const isEdited = text !== original;
  useEffect(() => {
    hasEdits = isEdited;
    return () => {
      hasEdits = false;
    };
  }, [isEdited]);
  const discard = async () => {
    if (!isEdited || (await agreesToDiscardEdits())) reply(null);
  };
  const press = (event: KeyboardEvent) => {
    if (event.key !== "s" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    reply(text);
  };
  return (
    <Dialog wide title={name} onClose={() => reply(null)} onLeave={isEdited ? discard : undefined}>
      <div class="stack editing" onKeyDownCapture={press}>
        <Code label={name} text={text} onChange={setText} focused />
        <div class="buttons">
          <button type="button" class="primary" title="Ctrl-S" onClick={() => reply(text)}>
            {t("Save and close", "保存して閉じる")}
          </button>
          <button type="button" onClick={discard}>
            {t("Discard", "保存せずに閉じる")}
          </button>
        </div>
      </div>
    </Dialog>
  );
}
