/** Why the journal lacks some changes. */
import type { Gap } from "../api/types";
import { Notes } from "../ui/layout";

/** By the reasons of `kajitori/apiserver/journal/documents.py`. */
const JAPANESE: Record<string, string> = {
  expired: "--journal-ageより古い変更は、期限切れで削除されました",
  evicted: "ジャーナルを--journal-sizeに収めるため、一部の変更は削除されました",
  dropped: "ジャーナルに書き込めなかったか、記録が追いつかなかったため、一部の変更は記録されていません",
  unrecorded: "このサーバーのジャーナルが停止している間の変更は、記録されていません",
  unattributed: "クラッシュやロールバックの後に復元された変更には、ユーザーと正確な時刻がありません",
  hidden: "Namespaceやオブジェクトが作成される前の変更を見るには、より広いlistの権限が必要です",
  excluded: "このリソースの変更は記録されません",
  erased: "一部の変更は、要求により消去されました。要求したユーザーは監査ログで確認できます",
};

export function Gaps({ gaps }: { gaps: Gap[] }) {
  return <Notes notes={gaps.map(({ reason, message }) => ({ en: message, ja: JAPANESE[reason] ?? message }))} />;
}
