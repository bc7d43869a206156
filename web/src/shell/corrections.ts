/** Where the library would silently compute something else than bash, this rewrites the syntax tree, or rejects it. */

import { type Arithmetic, rejectBitwiseOperators, withRangeChecks } from "./arithmetic";
import { t } from "./language";
import { literal, type Part, type Simple, type Statement, type Word } from "./tree";

type Assignment = Simple["assignments"][number];
type Parameter = Extract<Part, { type: "ParameterExpansion" }>;
type Node = Statement | Simple | Assignment | Word | Part | Arithmetic | Arithmetic["expression"];

/** The library drops all further words. */
const BRACE_WORDS_MAX = 10_000;
const DECLARATIONS = ["declare", "typeset", "local", "readonly", "export"];
const COMMAND_SUBSTITUTION = /\$\((?!\()|`/;
const INCREMENT = /\+\+|\w--\W/;

/** Throws for a construct that is not available. */
export function withCorrections(statements: Statement[]): Statement[] {
  return JSON.parse(JSON.stringify(statements), (_, node) => (node?.type ? correct(node) : node));
}

function correct(node: Node): Node {
  switch (node.type) {
    case "ArithmeticExpression":
      return withRangeChecks(node);
    case "ArithBracedExpansion":
      // The library takes `${a[i-1]}` for the variable `a[i` with a default.
      return /\[(?![@*]\]$)/.test(node.content)
        ? { type: "ArithCommandSubst", command: echo(`\${${node.content}}`) }
        : node;
    case "ParameterExpansion":
      return correctSubscript(node);
    case "Statement":
      checkDeclarations(node);
      break;
    case "SimpleCommand":
      checkArguments(node);
      break;
    case "Assignment":
      checkKeys(node);
      break;
    case "Word":
      // An item of braces has the same type, and no parts.
      if (node.parts && countWords(node) > BRACE_WORDS_MAX) {
        throw new Error(
          t(
            `braces with more than ${BRACE_WORDS_MAX} words exceed the limit here: use seq`,
            `${BRACE_WORDS_MAX}語を超えるブレース展開は、ここでは使えません。seqを使ってください`,
          ),
        );
      }
  }
  return node;
}

function echo(expansion: string): string {
  if (INCREMENT.test(expansion)) {
    throw new Error(
      t(
        `${expansion} in a subscript is not available here: change the index in its own command`,
        `${expansion} は、ここでは添字に使えません。添字は別のコマンドで変更してください`,
      ),
    );
  }
  return `echo "${expansion}"`;
}

/** In a subscript, the library expands only `$name`, `${name}` and `$(...)`, so anything else moves into a `$(...)`. */
function correctSubscript(node: Parameter): Parameter {
  const [, name, subscript] = /^(\w+)\[(.*)\]$/s.exec(node.parameter) ?? [];
  if (subscript === undefined) return node;
  if (node.operation && INCREMENT.test(`${subscript}]`)) {
    throw new Error(
      t(
        `${node.parameter} with an operator is not available here: change the index in its own command`,
        `${node.parameter} は、ここでは演算子と同時に使えません。添字は別のコマンドで変更してください`,
      ),
    );
  }
  const hasOtherExpansion = /\$\(\(|\$\{(?!\w+\})/.test(subscript);
  return hasOtherExpansion ? { ...node, parameter: `${name}[$(${echo(subscript.replace(/^"(.*)"$/s, "$1"))})]` } : node;
}

/** The library takes an expanded key of a list as plain text, and runs the command of a key without processes. */
function checkKeys({ name, array }: Assignment): void {
  const hasExpandedKey = ({ parts }: Word) => {
    const end = parts.findIndex((each) => each.type === "Literal" && /\]\+?=/.test(each.value));
    return (
      end > 0 &&
      /^\[\{"type":"Glob","pattern":"\[".*(Expansion|Substitution)"/.test(JSON.stringify(parts.slice(0, end)))
    );
  };
  if (array?.some(hasExpandedKey)) {
    throw new Error(
      t(
        "an expansion in a key of NAME=([KEY]=...) is not available here: use NAME[KEY]=...",
        "名前=([キー]=...) のキーでの展開は、ここでは使えません。名前[キー]=... と書いてください",
      ),
    );
  }
  rejectCommandInKey(name);
}

function rejectCommandInKey(element: string): void {
  if (COMMAND_SUBSTITUTION.test(element)) {
    throw new Error(
      t(
        `the command in ${element} is not available here: put its output into a variable first`,
        `${element} の中のコマンドは、ここでは使えません。先に出力を変数に入れてください`,
      ),
    );
  }
}

/** `let` and `unset` evaluate their arguments themselves. */
function checkArguments({ name, args }: Simple): void {
  const textOf = (part: Part): string => {
    if (part.type === "DoubleQuoted") return part.parts.map(textOf).join("");
    return "value" in part ? part.value : "";
  };
  for (const text of args.map((each) => each.parts.map(textOf).join(""))) {
    if (literal(name) === "let") rejectBitwiseOperators(text);
    if (literal(name) === "unset") rejectCommandInKey(text);
  }
}

/** The parser drops the substitutions, and the operators of variables, from a list after `declare` or `local`. */
function checkDeclarations({ pipelines, sourceText = "" }: Statement): void {
  const declaresList = pipelines
    .flatMap((each) => each.commands)
    .some(
      (each) =>
        each.type === "SimpleCommand" &&
        DECLARATIONS.includes(literal(each.name)) &&
        each.args.some((argument) => /^\w+\+?=\(/.test(literal({ ...argument, parts: argument.parts.slice(0, 1) }))),
    );
  if (declaresList && /=\(.*(\$\(|`|\$\{(?![\w@*]+(\[[^\]]*\])?\}))/s.test(sourceText)) {
    throw new Error(
      t(
        "this expansion is not available here within declare or local: assign NAME=(...) in its own command",
        "declareやlocalの中のこの展開は、ここでは使えません。名前=(...) を別のコマンドで代入してください",
      ),
    );
  }
}

/** The number of words after brace expansion. */
function countWords({ parts }: Word): number {
  const place = (bound: string | number) => (typeof bound === "number" ? bound : bound.charCodeAt(0));
  let count = 1;
  for (const part of parts) {
    if (part.type !== "BraceExpansion") continue;
    const counts = part.items.map((item) =>
      item.type === "Word"
        ? countWords(item.word)
        : Math.floor(Math.abs((place(item.end) - place(item.start)) / (item.step || 1))) + 1,
    );
    count *= counts.reduce((sum, each) => sum + each, 0);
  }
  return count;
}
