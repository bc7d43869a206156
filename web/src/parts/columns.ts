import { language } from "../lib/preferences";

const JAPANESE = new Map(
  Object.entries({
    Name: "名前",
    Age: "経過時間",
    Status: "ステータス",
    Restarts: "再起動",
    Node: "ノード",
    Type: "タイプ",
    Reason: "理由",
    Message: "メッセージ",
    Object: "オブジェクト",
    Data: "データ",
    "Up-to-date": "最新",
    Available: "利用可能",
    Desired: "目標数",
    Current: "現在数",
    Version: "バージョン",
    Roles: "ロール",
    Containers: "コンテナ",
    Images: "イメージ",
    Selector: "セレクター",
  }),
);

/** The heading of one of the API server's table columns. */
export function columnName(name: string): string {
  return (language.value === "ja" && JAPANESE.get(name)) || name;
}
