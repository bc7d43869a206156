/** The language and the theme: the browser's until the user chooses. */
import { effect, type Signal, signal } from "@preact/signals";

function preference<T extends string>(name: string, values: readonly T[], initial: T): [Signal<T>, (value: T) => void] {
  const current = signal(values.find((value) => value === localStorage.getItem(name)) ?? initial);
  const choose = (value: T) => {
    localStorage.setItem(name, value);
    current.value = value;
  };
  return [current, choose];
}

export const [language, chooseLanguage] = preference(
  "language",
  ["en", "ja"],
  navigator.language.startsWith("ja") ? "ja" : "en",
);
const prefersDark = matchMedia("(prefers-color-scheme: dark)").matches;
export const [theme, chooseTheme] = preference("theme", ["light", "dark"], prefersDark ? "dark" : "light");

effect(() => {
  document.documentElement.lang = language.value;
  document.documentElement.dataset.theme = theme.value;
});

/** The nonce that the Content-Security-Policy requires of style elements. */
export const styleNonce = document.querySelector<HTMLLinkElement>("link[rel=stylesheet]")?.nonce ?? "";
