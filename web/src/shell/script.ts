/** Runs one script, and turns its hooks into system calls. */

import { Bash, type CommandName, defineCommand, type ExecResult, type ResolvedCommandContext } from "just-bash/browser";
import { withCorrections } from "./corrections";
import { remoteFiles, toBytes } from "./files";
import { t } from "./language";
import { withoutBashSyntax } from "./posix";
import type { Job, State, SystemCall } from "./protocol";
import { BUILTINS, HOOK, isText, LAST_JOB, PROGRAMS, Rewriter, type Site, takesArrays } from "./rewrite";
import { type Command, type Redirection, type Statement, statement } from "./tree";

type Context = ResolvedCommandContext;
type SiteOf<Kind> = Extract<Site, { kind: Kind }>;

const TICKS_PER_CALL = 5;
/** Only `eval` and `source` add sites while a script runs. */
const SITES_MAX = 100_000;
const INHERITED = ["errexit", "nounset", "pipefail", "xtrace", "noglob", "allexport"];
/** A container may run for ever. Python paces it, and bounds its output. */
const LIMITS = {
  maxCommandCount: Infinity,
  maxLoopIterations: Infinity,
  maxExecutionTimeMs: Infinity,
  maxWorkUnits: Infinity,
  maxInputBytes: Infinity,
  maxOutputSize: Infinity,
  maxStringLength: 16 << 20,
};

const parser = new Bash({ commands: [], defenseInDepth: false });
const parse = (source: string) => parser.transform(source).ast.statements;
const quote = (text: string) => `'${text.replaceAll("'", "'\\''")}'`;
const ended = (exitCode: number): ExecResult => ({ stdout: "", stderr: "", exitCode });

/** The descriptor, operator and target of each redirection. Takes the targets out of `words`. */
function takeTargets(redirections: Redirection[], words: string[], context: Context): unknown[] {
  return redirections.map((each) => {
    const target = words.shift();
    const fd = each.fd ?? Number(!each.operator.startsWith("<"));
    return isText(each) ? [fd, "<<", context.stdin] : [fd, each.operator, target];
  });
}

export class Script {
  /** Variables to set at the next hook. */
  readonly assigned: [string, string][] = [];
  private readonly rewriter = new Rewriter();
  /** `$?` before the last hook that changed it. */
  private status: number;
  private arrays: string;
  private ticks = 0;

  constructor(
    private readonly job: Job,
    private readonly call: SystemCall,
  ) {
    this.status = job.state.status ?? 0;
    this.arrays = job.state.arrays ?? "";
  }

  async run(): Promise<ExecResult> {
    const { state, pid, uid } = this.job;
    const bash = new Bash({
      fs: remoteFiles(this.call, [HOOK, ...PROGRAMS]),
      cwd: state.cwd,
      env: state.exported,
      commands: PROGRAMS as CommandName[],
      customCommands: [defineCommand(HOOK, (words, context) => this.hook(words, context))],
      processInfo: { pid, uid },
      executionLimits: LIMITS,
      defenseInDepth: false,
    });
    // Later scripts are substitutions within arithmetic or subscripts, which the library parses when it reaches them.
    const scripts = [this.statements()];
    const next = (own: Statement[]) =>
      scripts.pop() ?? [statement(this.rewriter.fork("arithmetic", [withCorrections(own)]))];
    bash.registerTransformPlugin({
      name: "processes",
      transform: ({ ast }) => ({ ast: { ...ast, statements: next(ast.statements) } }),
    });
    return await bash.exec(":");
  }

  private parse(source: string): Statement[] {
    return withCorrections(this.job.posix ? withoutBashSyntax(parse(source)) : parse(source));
  }

  private statements(): Statement[] {
    const { rewriter, job } = this;
    const own: Statement[] = job.tree ? JSON.parse(job.tree) : this.parse(job.source ?? "");
    const functions: Command[] = JSON.parse(job.state.functions ?? "[]");
    const options = (job.state.options ?? []).map((name) => `-o ${name}`).join(" ");
    const last = own.at(-1)?.pipelines.at(-1);
    rewriter.last = last?.negated || last?.timed ? undefined : last?.commands[0];
    return [
      rewriter.aside({ kind: "restore" }),
      ...rewriter.statements(functions.map((each) => statement(each))),
      ...parse([this.arrays, job.escapes ? "shopt -s xpg_echo" : "", options && `set ${options}`].join("\n")),
      rewriter.aside({ kind: "status" }),
      ...rewriter.statements(own),
      rewriter.aside({ kind: "save" }),
    ];
  }

  private state(context: Context, status: number): State {
    const { SHELLOPTS = "", BASHOPTS: _, ...variables } = Object.fromEntries(context.env);
    return {
      cwd: context.cwd,
      exported: { ...context.exportedEnv },
      variables,
      functions: JSON.stringify([...this.rewriter.functions.values()]),
      arrays: this.arrays,
      options: SHELLOPTS.split(":").filter((name) => INHERITED.includes(name)),
      status,
    };
  }

  private async hook([number, before, ...words]: string[], context: Context): Promise<ExecResult> {
    const site = this.rewriter.sites[Number(number)] as Site;
    const status = Number(before);
    for (const [name, value] of this.assigned.splice(0)) context.env.set(name, value);
    if (takesArrays(site)) this.arrays = words.pop() ?? "";
    switch (site.kind) {
      case "run":
        return ended(await this.runProgram(site, words, context, status));
      case "fork":
        return await this.fork(site, context, status);
      case "enter":
        this.status = status;
        return ended(
          await this.call("enter", Number(number), takeTargets(site.redirections, words, context), context.cwd),
        );
      case "load":
        this.status = status;
        await this.load(site, words, context);
        return ended(0);
      case "status":
        return ended(this.status);
      case "leave":
        await this.call("leave", site.entered);
        break;
      case "tick":
        if (++this.ticks % TICKS_PER_CALL === 0) await this.call("tick");
        break;
      case "prompt":
        await this.call("prompt", words.join(" "));
        break;
      case "restore":
        this.restore(context);
        break;
      default:
        await this.call("save", this.state(context, status), site.kind === "save");
    }
    return ended(status);
  }

  private restore({ env }: Context): void {
    const { exported, variables } = this.job.state;
    env.delete("OLDPWD");
    for (const [name, value] of Object.entries({ ...exported, ...variables })) env.set(name, value);
  }

  private isOwn(name: string): boolean {
    return this.rewriter.functions.has(name) || BUILTINS.has(name);
  }

  private runProgram(site: SiteOf<"run">, words: string[], context: Context, status: number): Promise<number> {
    const redirections = takeTargets(site.redirections, words, context);
    const state = this.state(context, status);
    const [name = "", ...rest] = words;
    const alias = state.variables?.[`BASH_ALIAS_${name}`];
    if (name === "command") {
      const isOwn = this.isOwn(rest[1] ?? "");
      const command = rest[0] === "-v" ? [isOwn ? "echo" : "which", ...rest.slice(1)] : rest;
      return this.call("run", command, "", redirections, state, false);
    }
    // An alias, or a name from a variable, may stand for something that only the shell knows.
    const source = alias || this.isOwn(name) ? [alias ?? name, ...rest.map(quote)].join(" ") : "";
    return this.call("run", words, source, redirections, state, site.isLast);
  }

  private async fork({ how, trees, text }: SiteOf<"fork">, context: Context, status: number): Promise<ExecResult> {
    const state = this.state(context, status);
    const [codes, stdout] = await this.call<[number[], string]>("fork", how, trees, text, state);
    if (how === "background") {
      context.env.set(LAST_JOB, stdout);
      return ended(0);
    }
    const code = state.options?.includes("pipefail") ? codes.findLast(Boolean) : codes.at(-1);
    return { ...ended(code ?? 0), stdout, stdoutKind: "bytes", internalPipeStatusOverride: codes };
  }

  /** `eval` and `source`. The library's own would run their text without hooks. */
  private async load(site: SiteOf<"load">, words: string[], { fs, cwd }: Context): Promise<void> {
    const { rewriter } = this;
    try {
      if (rewriter.sites.length > SITES_MAX)
        throw new Error(t("too many commands from eval and source", "evalとsourceで実行するコマンドが多すぎます"));
      if (site.isFile && words.length !== 1)
        throw new Error(
          t(
            "source takes one file and no arguments here",
            "sourceに渡せるのはファイル1つだけです。引数は、ここでは使えません",
          ),
        );
      const source = site.isFile ? await fs.readFile(fs.resolvePath(cwd, words.join(""))) : words.join(" ");
      const own = rewriter.statements(this.parse(source), site.scope);
      site.into.body = own.length > 0 ? [rewriter.aside({ kind: "status" }), ...own] : [];
      await this.call("tick");
    } catch (error) {
      await this.call("write", "/dev/stderr", toBytes(`bash: ${(error as Error).message}\n`), true);
      site.into.body = parse("false");
    }
  }
}
