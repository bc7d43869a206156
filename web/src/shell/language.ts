/** The language of the page, which a worker cannot read. Each job brings it along. */
let language = "en";

export function setLanguage(next: string): void {
  language = next;
}

export function t(english: string, japanese: string): string {
  return language === "ja" ? japanese : english;
}
