/** A change of a text, as the replacement of one range. */

export interface Splice {
  from: number;
  to: number;
  insert: string;
}

const isLowSurrogate = (text: string, place: number) => /[\udc00-\udfff]/.test(text.charAt(place));

/** The shortest one that turns `before` into `after`, and splits no character. */
export function spliceBetween(before: string, after: string): Splice {
  const shorter = Math.min(before.length, after.length);
  let from = 0;
  while (from < shorter && before[from] === after[from]) from++;
  if (isLowSurrogate(before, from)) from--;
  let kept = 0;
  while (kept < shorter - from && before.at(-kept - 1) === after.at(-kept - 1)) kept++;
  if (isLowSurrogate(before, before.length - kept)) kept--;
  return { from, to: before.length - kept, insert: after.slice(from, after.length - kept) };
}

/** The text with both changes; null if they overlap. Of two insertions at one place, `mine` comes first. */
export function mergeTexts(base: string, mine: string, theirs: string): string | null {
  if (mine === base || mine === theirs) return theirs;
  if (theirs === base) return mine;
  const [own, other] = [spliceBetween(base, mine), spliceBetween(base, theirs)];
  const [first, second] = own.to <= other.from ? [own, other] : [other, own];
  if (first.to > second.from) return null;
  const between = base.slice(first.to, second.from);
  return base.slice(0, first.from) + first.insert + between + second.insert + base.slice(second.to);
}
