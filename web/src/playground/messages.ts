/** What the page and its worker exchange; `kajitori/app/playground/worker.py` has the rest. */
import type { Problem } from "../api/transport";

/** Written into the page by `kajitori/app/playground/export.py`. The folders are URLs. */
export interface Manifest {
  runtime: string;
  static: string;
  /** The size of the archives together. */
  bytes: number;
  lock: object;
}

export type ToWorker =
  | { op: "start"; manifest: Manifest; database: string; images: string }
  | { op: "call" | "stream"; id: number; name: string; params: object }
  | { op: "ping" }
  | { op: "abort"; id: number }
  | { op: "live" | "engine" | "language"; text: string };

export type Stage = "download" | "python" | "cluster";

export interface FromWorker {
  stage?: Stage;
  /** The share of the download that is done. */
  share?: number;
  ready?: true;
  failed?: string;
  /** Another tab has taken the cluster. */
  displaced?: true;
  /** Why the cluster is no longer saved. */
  unsaved?: string;
  /** The response to a ping. */
  pong?: true;
  live?: string;
  engine?: string;
  id?: number;
  item?: unknown;
  result?: unknown;
  problem?: Problem;
}
