/** An error or a note from the cluster, in the page's language if it is Kajitori's own. */
import { languageOf, translate } from "../lib/translations";

export function Message({ text }: { text: string }) {
  const shown = translate(text);
  return <span lang={languageOf(shown)}>{shown}</span>;
}
