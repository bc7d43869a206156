/** What the interpreter and `kajitori/learn/shell/engine.py` exchange. Each message but `drop` gets one reply. */

/** What a subshell inherits, and what a terminal keeps between its lines. */
export interface State {
  cwd: string;
  exported: Record<string, string>;
  variables?: Record<string, string>;
  /** Syntax trees, as JSON. */
  functions?: string;
  /** `declare` commands. */
  arrays?: string;
  options?: string[];
  status?: number;
}

export interface Job {
  state: State;
  pid: number;
  uid: number;
  language: string;
  /** A script as text, or as statements in JSON. */
  source?: string;
  tree?: string;
  /** Whether `echo` interprets backslashes, as that of dash does. */
  escapes?: boolean;
  /** Whether braces stay as they are and arrays are errors, as in dash and BusyBox. */
  posix?: boolean;
  /** One of the library's programs, instead of a script. */
  tool?: string[];
  stdin?: string;
}

export interface ToShell {
  id: number;
  start?: Job;
  result?: unknown;
  error?: string;
  /** Variables that a trap has set meanwhile. */
  assigned?: Record<string, string>;
  drop?: true;
}

/** A system call, or `exit`. */
export interface FromShell {
  id: number;
  call: string;
  args: unknown[];
}

/** The content of files and streams is a string with one character for each byte. */
export type SystemCall = <T = void>(call: string, ...args: unknown[]) => Promise<T>;
