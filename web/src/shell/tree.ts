/** Builds nodes of the library's syntax tree. Its browser entry does not export their types. */
import type { Bash } from "just-bash/browser";

export type Statement = ReturnType<Bash["transform"]>["ast"]["statements"][number];
export type Pipeline = Statement["pipelines"][number];
export type Command = Pipeline["commands"][number];
export type Simple = Extract<Command, { type: "SimpleCommand" }>;
export type Group = Extract<Command, { type: "Group" }>;
export type Redirection = Simple["redirections"][number];
export type Word = Simple["args"][number];
export type Part = Word["parts"][number];

export const word = (value: string): Word => ({ type: "Word", parts: [{ type: "Literal", value }] });

/** Expands to exactly one argument. */
export function quoted(...parts: Part[]): Word {
  const isBare = (part: Part) => ["TildeExpansion", "DoubleQuoted", "SingleQuoted"].includes(part.type);
  return { type: "Word", parts: parts.map((part) => (isBare(part) ? part : { type: "DoubleQuoted", parts: [part] })) };
}

/** Empty if the word has quotes or expansions. */
export function literal(from: Word | null | undefined): string {
  const texts = from?.parts.map((part) =>
    part.type === "Literal" ? part.value : part.type === "Glob" && part.pattern,
  );
  return texts?.every(Boolean) ? texts.join("") : "";
}

export function redirection(fd: number, operator: Redirection["operator"], path: string): Redirection {
  return { type: "Redirection", fd, operator, target: word(path) };
}

export function simple(name: string, args: Word[] = [], redirections: Redirection[] = []): Simple {
  return { type: "SimpleCommand", assignments: [], name: word(name), args, redirections };
}

/** The commands, joined by `&&`. */
export function statement(...commands: Command[]): Statement {
  return {
    type: "Statement",
    pipelines: commands.map((command) => ({ type: "Pipeline", commands: [command], negated: false })),
    operators: commands.slice(1).map(() => "&&"),
    background: false,
  };
}

export const group = (...body: Statement[]): Group => ({ type: "Group", body, redirections: [] });

export function substitution(...commands: Command[]): Part {
  const statements = commands.map((command) => statement(command));
  return { type: "CommandSubstitution", body: { type: "Script", statements }, legacy: false };
}
