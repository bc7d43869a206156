/** An error or a note from the cluster, in the page's language if it is Kajitori's own. */
import { languageOf, type Text, translate } from "../lib/text";

export function Message({ text }: { text: Text }) {
  return (
    <span lang={languageOf(translate(text))}>
      <WithCode text={translate(text)} />
    </span>
  );
}

/** Shows what stands between two backticks as code. */
export function WithCode({ text }: { text: string }) {
  return <>{text.split(/`([^`\n]+)`/).map((piece, place) => (place % 2 ? <code key={place}>{piece}</code> : piece))}</>;
}
