/**
 * Gives a script processes and streams.
 *
 * The library runs one command at a time and returns all output at the end. So whatever is a system call in a real
 * shell (starting a program, a pipeline, a subshell, `&`, a redirection) is replaced by the command HOOK, whose first
 * argument is the number of a `Site`. Control flow, expansions and builtins stay with the library.
 */

import { ERR, LINE, OUT, REST } from "./files";
import { t } from "./language";
import {
  type Command,
  type Group,
  group,
  literal,
  type Part,
  type Pipeline,
  quoted,
  type Redirection,
  redirection,
  type Simple,
  type Statement,
  simple,
  statement,
  substitution,
  type Word,
  word,
} from "./tree";

export const HOOK = ".hook";
/** The variable behind `$!`. */
export const LAST_JOB = "_LAST_JOB";
/** Builtins that the library has as programs. */
export const PROGRAMS = ["echo", "printf", "pwd", "alias", "unalias"];
export const BUILTINS = new Set(
  `: . [ break builtin cd command compgen complete compopt continue declare dirs eval exit export false getopts hash let
  local mapfile popd pushd read readarray readonly return set shift shopt source test true type typeset unset`.split(
    /\s+/,
  ),
);

export type Fork = "pipeline" | "background" | "capture" | "arithmetic" | "file";
export type Site =
  | { kind: "run"; redirections: Redirection[]; isLast: boolean }
  | { kind: "enter"; redirections: Redirection[] }
  | { kind: "leave"; entered: number }
  | { kind: "fork"; how: Fork; trees: string[]; text: string }
  | { kind: "load"; isFile: boolean; into: Group; scope: Scope }
  | { kind: "tick" | "status" | "restore" | "remember" | "save" | "prompt" };

/** The outermost `enter` that `break` and `return` jump out of. */
export interface Scope {
  loop?: number;
  function?: number;
}

const SINKS = [redirection(1, ">>", OUT), redirection(2, ">>", ERR)];
/** Keeps `set -x` from showing what the script does not say. */
const UNTRACED = redirection(2, ">", "/dev/null");
const STATUS = quoted({ type: "ParameterExpansion", parameter: "?", operation: null });
const ARRAYS = quoted(substitution(...["-a", "-A"].map((flag) => simple("declare", [word(flag)], [UNTRACED]))));
const INPUTS = new Map([
  ["read", LINE],
  ["mapfile", REST],
  ["readarray", REST],
]);

export const isText = (each: Redirection) => each.operator.startsWith("<<");
export const takesArrays = (site: Site) => ["fork", "remember", "save"].includes(site.kind);

/** Whether it has a substitution that the library keeps as text: within arithmetic, or within a subscript. */
function hasLateSubstitution(node: Command): boolean {
  return /"ArithCommandSubst"|\w\[([^"\\]|\\.){0,200}(\$\(|`)/.test(JSON.stringify(node));
}

/** Takes the prompt out of the arguments of `read`, because the library does not show it. */
function splitPrompt(args: Word[]): [Word | undefined, Word[]] {
  for (const [place, each] of args.entries()) {
    const [first, ...rest] = each.parts;
    const [, flag, start] = /^(-[ers]*p)(.*)/s.exec(first?.type === "Literal" ? first.value : "") ?? [];
    if (!flag) continue;
    const isAttached = Boolean(start) || rest.length > 0;
    const prompt = isAttached ? { ...each, parts: [...word(start ?? "").parts, ...rest] } : args[place + 1];
    return [prompt, [...args.slice(0, place), word(flag), word("-"), ...args.slice(place + (isAttached ? 1 : 2))]];
  }
  return [undefined, args];
}

export class Rewriter {
  readonly sites: Site[] = [];
  /** As they were written. */
  readonly functions = new Map<string, Command>();
  /** The script's last command, which may replace the shell. */
  last: Command | undefined;

  statements(all: Statement[], scope: Scope = {}): Statement[] {
    return all.map((each) =>
      each.background
        ? statement(this.fork("background", [[{ ...each, background: false }]], each.sourceText))
        : { ...each, pipelines: each.pipelines.map((pipeline) => this.pipeline(pipeline, scope)) },
    );
  }

  /** A hook that leaves `$?` as it is, without `set -e` taking that for a failure. */
  aside(site: Site, words: Word[] = []): Statement {
    return statement(this.hook(site, words), simple(":", [], [UNTRACED]));
  }

  private hook(site: Site, words: Word[] = []): Simple {
    const number = word(String(this.sites.push(site) - 1));
    const given = this.words("redirections" in site ? site.redirections : []);
    const targets = given.map((each) => (isText(each) ? word("-") : quoted(...(each.target as Word).parts)));
    const arrays = takesArrays(site) ? [ARRAYS] : [];
    const texts = given.filter(isText).map((each) => ({ ...each, fd: null }));
    return simple(`/bin/${HOOK}`, [number, STATUS, ...targets, ...words, ...arrays], [...texts, UNTRACED]);
  }

  fork(how: Fork, scripts: Statement[][], text = ""): Simple {
    return this.hook({ kind: "fork", how, trees: scripts.map((each) => JSON.stringify(each)), text });
  }

  private pipeline(node: Pipeline, scope: Scope): Pipeline {
    if (node.commands.length < 2) return { ...node, commands: node.commands.map((each) => this.command(each, scope)) };
    const stages = node.commands.map((each, place) => {
      const joined = node.pipeStderr?.[place] ? [redirection(2, ">&", "1")] : [];
      return [statement({ ...each, redirections: [...each.redirections, ...joined] })];
    });
    return { ...node, commands: [this.fork("pipeline", stages)] };
  }

  /** The trap for EXIT, and a late substitution, run without the library's present state. */
  private command(node: Command, scope: Scope): Command {
    const isExit = node.type === "SimpleCommand" && literal(node.name) === "exit";
    const rewritten = this.redirected(node, scope);
    if (!(isExit || hasLateSubstitution(node))) return rewritten;
    return group(this.aside({ kind: "remember" }), statement(rewritten));
  }

  private redirected(node: Command, scope: Scope): Command {
    if (node.type === "FunctionDef") {
      this.functions.set(node.name, node);
      const body = { ...node.body, redirections: [...node.body.redirections, ...node.redirections] };
      return { ...node, redirections: [], body: group(...this.repeated([statement(body)], {})) };
    }
    if (node.type === "SimpleCommand" && node.name && this.isProgram(node)) {
      const site: Site = { kind: "run", redirections: node.redirections, isLast: node === this.last };
      return { ...this.hook(site, this.words([node.name, ...node.args])), assignments: this.words(node.assignments) };
    }
    if (node.redirections.length === 0) return this.bare(node, scope);
    const entered = this.sites.length;
    const enter = this.hook({ kind: "enter", redirections: node.redirections });
    const inner = this.bare(
      { ...node, redirections: [] },
      { loop: scope.loop ?? entered, function: scope.function ?? entered },
    );
    const leave = this.hook({ kind: "leave", entered });
    const guarded = statement(enter, group(this.aside({ kind: "status" }), statement(inner), statement(leave)));
    return group(guarded, statement(this.hook({ kind: "tick" })));
  }

  private isProgram(node: Simple): boolean {
    const name = literal(node.name);
    if (this.functions.has(name)) return false;
    if (name === "command") return !/^-[^v]/.test(literal(node.args[0]));
    // In `echo "$(cat f)" > f`, the arguments are expanded before the file is emptied.
    return PROGRAMS.includes(name) ? node.redirections.length > 0 : !BUILTINS.has(name);
  }

  /** For a command without redirections. */
  private bare(node: Exclude<Command, { type: "FunctionDef" }>, scope: Scope): Command {
    const inside = (all: Statement[]) => this.statements(all, scope);
    switch (node.type) {
      case "SimpleCommand":
        return this.builtin(this.words(node), scope);
      case "Subshell":
        return this.fork("pipeline", [node.body]);
      case "Group":
        return group(...inside(node.body));
      case "If": {
        const clauses = node.clauses.map((each) => ({ condition: inside(each.condition), body: inside(each.body) }));
        return { ...node, clauses, elseBody: node.elseBody && inside(node.elseBody) };
      }
      case "Case": {
        const items = node.items.map((each) => ({ ...each, body: inside(each.body) }));
        return { ...node, word: this.words(node.word), items };
      }
      case "While":
      case "Until":
        return {
          ...node,
          condition: this.repeated(node.condition, scope),
          body: this.statements(node.body, { function: scope.function }),
        };
      case "For":
      case "CStyleFor":
        return { ...this.words({ ...node, body: [] }), body: this.repeated(node.body, scope) };
      default:
        return { ...this.words(node), redirections: SINKS };
    }
  }

  /** An endless loop must let other scripts run, and must be able to end. */
  private repeated(body: Statement[], { loop: _, ...scope }: Scope): Statement[] {
    return [this.aside({ kind: "tick" }), ...this.statements(body, scope)];
  }

  private builtin(node: Simple, scope: Scope): Command {
    const name = literal(node.name);
    if (!node.name) return { ...group(statement(node)), redirections: SINKS };
    if (["eval", "source", "."].includes(name)) {
      const into = group();
      const load = this.hook({ kind: "load", isFile: name !== "eval", into, scope }, node.args);
      return group(statement(load), statement(into));
    }
    const input = INPUTS.get(name);
    const isProgram = PROGRAMS.includes(name) && !this.functions.has(name);
    const redirections = input ? [redirection(0, "<", input), ...SINKS] : SINKS;
    const command = { ...node, name: isProgram ? word(`/bin/${name}`) : node.name, redirections };
    const [prompt, args] = name === "read" ? splitPrompt(node.args) : [];
    if (prompt && args) return group(this.aside({ kind: "prompt" }, [prompt]), statement({ ...command, args }));
    const isJump = ["return", "break", "continue"].includes(name);
    const entered = name === "return" ? scope.function : scope.loop;
    return isJump && entered !== undefined
      ? group(this.aside({ kind: "leave", entered }), statement(command))
      : command;
  }

  /** A copy in which substitutions are subshells. */
  private words<T>(node: T): T {
    if (Array.isArray(node)) return node.map((each) => this.words(each)) as T;
    if (typeof node !== "object" || node === null) return node;
    const replaced = this.part(node as object as Part);
    return (replaced ?? Object.fromEntries(Object.entries(node).map(([key, each]) => [key, this.words(each)]))) as T;
  }

  private part(part: Part): Part | undefined {
    if (part.type === "ParameterExpansion" && part.parameter === "!") return { ...part, parameter: LAST_JOB };
    if (part.type === "ProcessSubstitution") {
      if (part.direction !== "input")
        throw new Error(
          t(
            ">(...) is not available here: write to a file, and read that",
            ">(...) は、ここでは使えません。ファイルに書き出してから読み込んでください",
          ),
        );
      return substitution(this.fork("file", [part.body.statements]));
    }
    if (part.type !== "CommandSubstitution") return undefined;
    const first = part.body.statements[0]?.pipelines[0]?.commands[0];
    const isFileContent = first?.type === "SimpleCommand" && !first.name && first.redirections[0]?.operator === "<";
    return isFileContent ? part : substitution(this.fork("capture", [part.body.statements]));
  }
}
