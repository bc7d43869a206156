/** The question before work is discarded. */
import { signal } from "@preact/signals";
import { t } from "../lib/text";
import { Dialog } from "./controls";

interface Question {
  title: string;
  text: string;
  /** That of the button that agrees. */
  label: string;
}

const pending = signal<(Question & { resolve(agrees: boolean): void }) | null>(null);

function reply(agrees: boolean): void {
  pending.value?.resolve(agrees);
  pending.value = null;
}

/** Resolves to whether the user agrees. A new question declines the one before it. */
export function confirmed(question: Question): Promise<boolean> {
  reply(false);
  return new Promise((resolve) => {
    pending.value = { ...question, resolve };
  });
}

export const agreesToDiscardEdits = () =>
  confirmed({
    title: t("Discard your changes?", "変更を破棄しますか？"),
    text: t("The text that you have edited is not saved.", "編集した内容は保存されていません。"),
    label: t("Discard the changes", "変更を破棄する"),
  });

export function Confirmation() {
  if (!pending.value) return null;
  const { title, text, label } = pending.value;
  return (
    <Dialog title={title} onClose={() => reply(false)}>
      <p>{text}</p>
      <div class="buttons">
        {/* The first button gets the focus, so that a second Enter discards nothing. */}
        <button type="button" onClick={() => reply(false)}>
          {t("Cancel", "キャンセル")}
        </button>
        <button type="button" class="danger" onClick={() => reply(true)}>
          {label}
        </button>
      </div>
    </Dialog>
  );
}
