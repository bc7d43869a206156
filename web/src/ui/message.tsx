/** An error or a note from the cluster, in the page's language if it is Kajitori's own. */
import { languageOf, translate } from "../lib/translations";

export function Message({ text }: { text: string }) {
  const shown = translate(text);
  return (
    <span lang={languageOf(shown)}>
      <WithCode text={shown} />
    </span>
  );
}

/** Shows what stands between two backticks as code. */
export function WithCode({ text }: { text: string }) {
  return <>{text.split(/`([^`\n]+)`/).map((piece, place) => (place % 2 ? <code key={place}>{piece}</code> : piece))}</>;
}
