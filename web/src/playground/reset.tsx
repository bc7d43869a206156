import { useState } from "preact/hooks";
import { t } from "../lib/text";
import { Dialog } from "../ui/controls";
import { reset } from "./connection";

export function ResetButton() {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" onClick={() => setOpen(true)}>
        {t("Reset", "リセット")}
      </button>
      {isOpen && (
        <Dialog
          title={t("Reset the playground?", "プレイグラウンドをリセットしますか？")}
          onClose={() => setOpen(false)}
        >
          <p>
            {t(
              "This deletes the cluster, the editor's files and your progress in the lessons, and starts a new cluster. To keep them, export them first with My work.",
              "クラスター、エディターのファイル、レッスンの進捗を削除して、新しいクラスターを起動します。残したい場合は、先に「保存と提出」からエクスポートしてください。",
            )}
          </p>
          <div class="buttons">
            <button type="button" class="danger" onClick={reset}>
              {t("Delete and start again", "削除してやり直す")}
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}
