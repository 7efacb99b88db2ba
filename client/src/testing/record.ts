// A run in the server in memory: its record, the requests that change it, and the checks that all rules share.

import { RequestError } from "../errors.ts";
import { runCodeOf } from "../runs/codes.ts";
import { hasEnded, type RunState } from "../runs/run.ts";
import type { Metadata } from "../status.ts";

interface Settings {
  readonly title?: string | undefined;
  readonly cancelable?: boolean | undefined;
  readonly controllers?: readonly string[] | undefined;
  readonly metadata?: Metadata | undefined;
  readonly exclusive?: string | undefined;
  readonly replace?: boolean | undefined;
  readonly queue_timeout?: string | undefined;
}

/** A request in its NATS form. Without `user`, a service sends it. */
export interface RunRequest extends Settings {
  readonly op: "start" | "heartbeat" | "release" | "update" | "end" | "ask" | "withdraw" | "cancel" | "answer";
  readonly keep_timeout?: boolean | undefined;
  readonly job?: boolean | undefined;
  readonly retry_in?: string | undefined;
  readonly with_parent?: boolean | undefined;
  readonly run: string;
  readonly user?: string;
  readonly attempt?: number | "next" | undefined;
  readonly worker?: string | undefined;
  readonly resume?: boolean | undefined;
  readonly if_exists?: boolean | undefined;
  readonly if_newest?: string | null | undefined;
  readonly queued?: boolean | undefined;
  readonly parent?: string | undefined;
  readonly state?: RunState;
  readonly error?: unknown;
  readonly result?: unknown;
  readonly question?: string;
  readonly text?: string;
  readonly options?: readonly string[] | undefined;
  readonly approvers?: readonly string[] | undefined;
  readonly needs_worker?: boolean | undefined;
  readonly value?: unknown;
  readonly asked_at?: string;
}

export interface StoredQuestion {
  readonly text: string;
  readonly options: readonly string[] | undefined;
  readonly approvers: readonly string[] | undefined;
  readonly needs_worker: boolean | undefined;
  readonly attempt: number;
  readonly state: "open" | "answered" | "closed";
  readonly asked_at: Date;
  readonly expires_at: Date;
  readonly answer?: { readonly user: string; readonly value: unknown; readonly at: Date };
}

export interface RunRecord {
  readonly id: string;
  readonly state: RunState;
  readonly rev: number;
  readonly attempt: number;
  readonly settings: Settings;
  readonly startedAt: Date;
  readonly questions: ReadonlyMap<string, StoredQuestion>;
  /** The questions that restarts have removed. */
  readonly dropped: readonly (readonly [string, StoredQuestion])[];
  /** Whether a start has named an attempt. */
  readonly usesAttempts?: boolean;
  /** The token that has claimed the attempt. */
  readonly worker?: string | undefined;
  readonly resumed?: boolean | undefined;
  readonly parent?: string | undefined;
  readonly queued?: true | undefined;
  /** Set from the time that the run is queued until a start takes it: whether a worker held this attempt before. */
  readonly vacancy?: "new" | "released" | undefined;
  /** The application queued the run, before or after its first worker started. */
  readonly isFromQueue?: boolean | undefined;
  readonly takenAt?: Date | undefined;
  /** What the worker said at its release, until a start takes the run. */
  readonly release?:
    | {
        readonly error: unknown;
        readonly retryAt: Date | undefined;
        readonly resume: boolean | undefined;
        readonly withParent: boolean | undefined;
      }
    | undefined;
  readonly job?: true | undefined;
  readonly retries?: number | undefined;
  readonly noReturnAttempt?: number;
  /** Whether a start has set `cancelable` to true. */
  readonly isExplicitlyCancelable?: boolean | undefined;
  /** Whether the server ended the open run after a cancel. */
  readonly endedWithoutWorker?: boolean;
  /**
   * `user` is undefined if it comes from a parent that was ended as cancelled.
   * `neededNoWorker`: it found the run waiting.
   */
  readonly cancel?: {
    readonly user: string | undefined;
    readonly neededNoWorker: boolean;
    readonly cameAfterEnd: boolean;
  };
  readonly outcome?: { readonly ended_at: Date; readonly error: unknown; readonly result: unknown } | undefined;
}

export interface Facts {
  readonly now: Date;
  /** Whether the run has text or progress. */
  readonly hasOutput: boolean;
  /** The parent of a step, or of a run that is about to start as one. */
  readonly parent: RunRecord | undefined;
  /** How many steps that parent has. */
  readonly siblings: number;
  readonly hasSteps: boolean;
  readonly hasOpenSteps: boolean;
}

export interface Transition {
  readonly record: RunRecord;
  /** The `workflow` status to publish. A repeated request has none. */
  readonly event?: { readonly text: string; readonly metadata: Metadata };
}

/** A transition before its state and rev are derived. */
export interface Change {
  readonly record: RunRecord;
  readonly event?: readonly [kind: string, text: string, fields: object];
  /** The skipped rev makes clients get the run again. */
  readonly skipsRev?: boolean;
}

export function refuse(errCode: number, message: string): never {
  throw new RequestError("refused", message, { code: runCodeOf(errCode), errCode });
}

export const refuseMissing = (id: unknown): never => refuse(20301, `run ${JSON.stringify(id)} is not found`);

/** A step without controllers of its own has those of its parent. */
export const isControlledBy = ({ settings }: RunRecord, parent: RunRecord | undefined, user: string): boolean =>
  (settings.controllers ?? parent?.settings.controllers)?.includes(user) !== false;

/** The first attempt is not named. */
export const laterAttemptOf = ({ attempt }: RunRecord): object => (attempt > 1 ? { attempt } : {});

export function checkOpen({ id, state }: RunRecord): void {
  if (hasEnded(state)) refuse(20302, `run ${JSON.stringify(id)} has ended`);
}

export function checkCurrent({ id, attempt }: RunRecord, given: RunRequest["attempt"] = 1): void {
  if (given !== attempt) refuse(20311, `run ${JSON.stringify(id)} is at attempt ${attempt}`);
}

export const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

export const isCancelled = ({ cancel, state }: RunRecord): boolean => cancel !== undefined || state === "cancelled";

/** It stays true in the retries of a job, which repeat the commit. */
export const isPastNoReturn = ({ noReturnAttempt, attempt, job }: RunRecord): boolean =>
  job ? noReturnAttempt !== undefined : noReturnAttempt === attempt;

/** Whether the run is a job whose worker has been silent, and may still report. */
export const acceptsLateReport = ({ job, state, worker }: RunRecord): boolean =>
  job === true && state === "timed_out" && worker !== undefined;

/** The setting stays for later attempts. */
export const isCancelable = (record: RunRecord): boolean =>
  record.settings.cancelable === true && !isPastNoReturn(record);

/** A step follows its parent, unless its own start says otherwise. */
export const isCancelableIn = (record: RunRecord, parent: RunRecord | undefined): boolean =>
  isCancelable(record) && (!parent || isCancelable(parent) || record.isExplicitlyCancelable === true);

/** Whether a write, and not a start, has taken the released run. */
export const isRejoined = ({ vacancy, queued, outcome }: RunRecord): boolean =>
  vacancy === "released" && !queued && !outcome;

/** Whether a higher attempt would restart the run. */
export const isRestartable = (record: RunRecord): boolean => record.state !== "completed" && !isCancelled(record);

export const isUntouched = ({ questions }: RunRecord, { hasOutput }: Facts): boolean =>
  !hasOutput && questions.size === 0;

export function announceSettings(kind: string, record: RunRecord, { parent }: Facts, fields: object = {}): Change {
  const { title, exclusive, replace } = record.settings;
  const text = kind === "started" && record.queued ? "Run queued" : `Run ${kind}`;
  return {
    record,
    event: [
      kind,
      text,
      {
        title,
        cancelable: isCancelableIn(record, parent),
        exclusive,
        replace,
        job: record.job,
        retries: record.retries,
        ...fields,
      },
    ],
    skipsRev: kind !== "started",
  };
}

export function ended(
  record: RunRecord,
  state: RunState,
  now: Date,
  error?: unknown,
  result?: unknown,
  fields: object = {},
): Change {
  const outcome = { ended_at: record.outcome?.ended_at ?? now, error, result };
  return {
    record: { ...record, state, outcome, queued: undefined },
    event: ["ended", `Run ${state.replace("_", " ")}`, { error, result, ...fields }],
  };
}
