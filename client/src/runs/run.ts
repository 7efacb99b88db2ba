// A run as the application gets it: how it is read from a reply, and what an event changes. Pure.

import { UnavailableError } from "../errors.ts";
import { fieldsOf, isObject, type Metadata, readStatus, type Status } from "../status.ts";

/**
 * `waiting`: for the answer to a question.
 * The last four are ends; a later attempt can restart a `failed` or `timed_out` run.
 */
export type RunState = "running" | "waiting" | "completed" | "failed" | "cancelled" | "timed_out";

export const runStates: readonly RunState[] = ["running", "waiting", "completed", "failed", "cancelled", "timed_out"];

/** Whether the state is an end. */
export const hasEnded = (state: RunState): boolean => state !== "running" && state !== "waiting";

/** Whether this ended run can change: a later attempt restarts it, or the worker of a job reports after its timeout. */
export const canRestart = ({ state, cancelRequested, job }: RunSummary): boolean =>
  (state === "timed_out" && job === true) || ((state === "failed" || state === "timed_out") && !cancelRequested);

/** The attempt as users see it. A job's `attempt` also grows after a wait, so only its retries count. */
export function shownAttempt(run: {
  job?: boolean | undefined;
  retries?: number | undefined;
  attempt?: number;
}): number {
  return run.job ? (run.retries ?? 0) + 1 : (run.attempt ?? 1);
}

/** How many steps are in each state. `running` does not include the queued ones. */
export interface StepCounts {
  readonly queued: number;
  readonly running: number;
  readonly waiting: number;
  readonly completed: number;
  readonly failed: number;
  readonly cancelled: number;
  readonly timedOut: number;
}

/** A run in a list. */
export interface RunSummary {
  readonly id: string;
  readonly conversation: string;
  readonly state: RunState;
  readonly title: string;
  /** Grows with each event. Appended text does not count. */
  readonly rev: number;
  /** 1 until a worker restarts the run. */
  readonly attempt: number;
  /** Only one run with this label is open in the conversation at a time. */
  readonly exclusive: string | undefined;
  /** Whether deltas may replace its parts. */
  readonly replace: boolean;
  readonly cancelable: boolean;
  /** A user has asked to cancel. The run goes on until its worker ends it. */
  readonly cancelRequested: boolean;
  readonly cancelledBy: string | undefined;
  /** Whether this user may cancel, and answer questions that have no `approvers`. */
  readonly canControl: boolean;
  readonly metadata: Metadata;
  readonly startedAt: Date;
  readonly endedAt: Date | undefined;
  /** With a read-only link: the run does not expire before this time. Events do not update it. */
  readonly keptUntil?: Date;
  /** True while the run is open and no worker holds it. Its `state` is then `running` or `waiting`. */
  readonly queued?: boolean;
  /** The id of the run that this is a step of. */
  readonly parent?: string;
  /** Present if the run has steps. It changes without `rev`. */
  readonly children?: StepCounts;
  /**
   * The last attempt that passed the point of no return.
   * During that attempt, and a job's later ones, `cancelable` is false.
   */
  readonly noReturnAttempt?: number;
  /** True once the job call has taken the run. Show `retries` for it, because `attempt` also grows after a wait. */
  readonly job?: boolean;
  /** How many attempts of a job have followed a failure. Absent if none has. */
  readonly retries?: number;
  /** When the first worker took a run that was created as queued. It had waited since `startedAt`. */
  readonly takenAt?: Date;
  /** When the queue is expected to deliver this queued run again. */
  readonly retryAt?: Date;
}

export interface Run extends RunSummary {
  /** The text so far, by the name of the part. */
  readonly parts: Readonly<Record<string, string>>;
  /**
   * Only from an element with the attribute `tail`: how many earlier bytes are not loaded, for each part that is cut.
   */
  readonly omitted?: Readonly<Record<string, number>>;
  readonly questions: Readonly<Record<string, Question>>;
  /** The run's last status in the category `progress`. */
  readonly progress: Status | undefined;
  /** As the worker gave them at the end: any JSON value. A run that is queued for a retry has its last error. */
  readonly error: unknown;
  /** Only for a back end, and only if its `error` is not meant for users: what they see instead. */
  readonly userError?: unknown;
  readonly result: unknown;
  /** The last five failures that a retry has followed, the oldest first. Absent if there is none. */
  readonly failedAttempts?: readonly FailedAttempt[];
}

export interface FailedAttempt {
  /** The attempt as users see it: for a job `retries` plus one, and otherwise `attempt`. */
  readonly number: number;
  readonly state: "failed" | "timed_out";
  readonly error?: unknown;
  /** As in the run. */
  readonly userError?: unknown;
  readonly at: Date;
}

export interface Question {
  readonly id: string;
  readonly text: string;
  /** The valid answers. Empty if any value is valid. */
  readonly options: readonly string[];
  readonly metadata: Metadata;
  /** `closed`: it was withdrawn, or the run was cancelled or ended first. */
  readonly state: "open" | "answered" | "expired" | "closed";
  /** The attempt that asked it. */
  readonly attempt: number;
  readonly askedAt: Date;
  readonly expiresAt: Date;
  readonly answer: Answer | undefined;
  /** The users who may answer, if that is not left to the run's controllers. */
  readonly approvers?: readonly string[];
  /** Whether this user may answer while the question is open. Absent in a back end. */
  readonly canAnswer?: boolean;
  /** True if the run times out without its worker while the question is open. */
  readonly needsWorker?: boolean;
}

export interface Answer {
  readonly user: string;
  readonly value: unknown;
  readonly at: Date;
}

const textOf = (value: unknown): string => (typeof value === "string" ? value : "");
export const attemptOf = (value: unknown): number => (typeof value === "number" && value > 1 ? value : 1);
const dateOf = (value: unknown): Date => new Date(textOf(value));

/** A record's own entry: `constructor` is a valid name for a part or a question. */
export const entryOf = <T>(record: Readonly<Record<string, T>>, name: string): T | undefined =>
  Object.hasOwn(record, name) ? record[name] : undefined;

export const mapValues = <T, U>(
  record: Readonly<Record<string, T>>,
  change: (value: T, name: string) => U,
): Record<string, U> => Object.fromEntries(Object.entries(record).map(([name, value]) => [name, change(value, name)]));

export const withText = (parts: Run["parts"], part: string, text: string): Run["parts"] => ({
  ...parts,
  [part]: (entryOf(parts, part) ?? "") + text,
});

export const invalidReply = (): UnavailableError =>
  new UnavailableError("unavailable", "invalid run reply from the server");

export function readSummary(reply: unknown): RunSummary {
  const run = fieldsOf(reply);
  if (typeof run.id !== "string" || typeof run.state !== "string" || typeof run.rev !== "number") throw invalidReply();
  return {
    id: run.id,
    conversation: textOf(run.conversation),
    state: run.state as RunState,
    title: textOf(run.title),
    rev: run.rev,
    attempt: attemptOf(run.attempt),
    exclusive: textOf(run.exclusive) || undefined,
    replace: run.replace === true,
    cancelable: run.cancelable === true,
    cancelRequested: run.cancel_requested === true,
    cancelledBy: textOf(run.cancelled_by) || undefined,
    canControl: run.can_control === true,
    metadata: fieldsOf(run.metadata),
    startedAt: dateOf(run.started_at),
    endedAt: run.ended_at === undefined ? undefined : dateOf(run.ended_at),
    ...(typeof run.kept_until === "string" && { keptUntil: dateOf(run.kept_until) }),
    ...(run.queued === true && { queued: true }),
    ...(typeof run.parent === "string" && { parent: run.parent }),
    ...(isObject(run.children) && { children: readCounts(run.children) }),
    ...(typeof run.no_return_attempt === "number" && { noReturnAttempt: run.no_return_attempt }),
    ...(run.job === true && { job: true }),
    ...(typeof run.retries === "number" && { retries: run.retries }),
    ...(typeof run.taken_at === "string" && { takenAt: dateOf(run.taken_at) }),
    ...(typeof run.retry_at === "string" && { retryAt: dateOf(run.retry_at) }),
  };
}

function readCounts(counts: Metadata): StepCounts {
  const of = (state: string): number => Number(counts[state] ?? 0);
  return {
    queued: of("queued"),
    running: of("running"),
    waiting: of("waiting"),
    completed: of("completed"),
    failed: of("failed"),
    cancelled: of("cancelled"),
    timedOut: of("timed_out"),
  };
}

export const readParts = (reply: unknown): Run["parts"] => mapValues(fieldsOf(fieldsOf(reply).parts), textOf);

export function readRun(reply: unknown): Run {
  const summary = readSummary(reply);
  const { omitted, questions, progress, error, result, up_to_seq: upTo, can_control: canControl } = fieldsOf(reply);
  const { failed_attempts: failed, user_error: userError } = fieldsOf(reply);
  return {
    ...summary,
    parts: readParts(reply),
    ...(isObject(omitted) && { omitted: mapValues(omitted, Number) }),
    questions: mapValues(fieldsOf(questions), (question, id) => readQuestion(question, id, canControl)),
    // The reply lacks the sequence of this status. `upTo` orders it correctly before later ones.
    progress: isObject(progress)
      ? readStatus(`status.${summary.conversation}.progress`, Number(upTo ?? 0), progress, {}, { snapshot: true })
      : undefined,
    error,
    ...(userError !== undefined && { userError }),
    result,
    ...(Array.isArray(failed) && { failedAttempts: failed.map(readFailedAttempt) }),
  };
}

const readFailedAttempt = ({ user_error: userError, ...failure }: Metadata): FailedAttempt =>
  ({ ...failure, ...(userError !== undefined && { userError }), at: dateOf(failure.at) }) as FailedAttempt;

/** `canControl` is the run's, if a user got it. */
export function readQuestion(question: unknown, id: string, canControl?: unknown): Question {
  const { text, options, metadata, state, attempt, asked_at, expires_at, answer, approvers, can_answer, needs_worker } =
    fieldsOf(question);
  return {
    id,
    text: textOf(text),
    options: Array.isArray(options) ? options.map(textOf) : [],
    metadata: fieldsOf(metadata),
    state: state as Question["state"],
    attempt: attemptOf(attempt),
    askedAt: dateOf(asked_at),
    expiresAt: dateOf(expires_at),
    answer: isObject(answer) ? readAnswer(answer) : undefined,
    ...(Array.isArray(approvers) && { approvers: approvers.map(textOf) }),
    ...(typeof canControl === "boolean" && { canAnswer: Array.isArray(approvers) ? can_answer === true : canControl }),
    ...(needs_worker === true && { needsWorker: true }),
  };
}

const readAnswer = ({ user, value, at }: Metadata): Answer => ({ user: textOf(user), value, at: dateOf(at) });

/** The `rev` of the event that a status reports; undefined for any other status. */
export const revOf = ({ category, run, metadata }: Status): number | undefined =>
  category === "workflow" &&
  run !== undefined &&
  typeof metadata.run_event === "string" &&
  typeof metadata.rev === "number"
    ? metadata.rev
    : undefined;

/** The parent of the step whose event a status reports. */
export const parentOf = (status: Status): string | undefined =>
  revOf(status) === undefined ? undefined : textOf(status.metadata.parent) || undefined;

/** Whether a status reports that its run was deleted, with all earlier statuses of that run. */
export const isDeletion = (status: Status<unknown>): boolean =>
  revOf(status as Status) !== undefined && (status as Status).metadata.run_event === "deleted";

/** The run with the step counts of a later reply. */
export const withChildren = <T extends RunSummary>({ children: _children, ...run }: T, { children }: RunSummary): T =>
  ({ ...run, ...(children && { children }) }) as T;

const closed = (questions: Run["questions"]): Run["questions"] =>
  mapValues(questions, (question): Question =>
    question.state === "open" ? { ...question, state: "closed" } : question,
  );

/**
 * The run after its next event, given as the metadata of the event's status.
 * An event that needs a get, such as a restart, skips a `rev`, so it never is the next.
 */
export function afterEvent(before: Run, event: Metadata): Run {
  const run = { ...before, rev: before.rev + 1, state: (event.state as RunState | undefined) ?? before.state };
  const id = textOf(event.question);
  const asked = entryOf(run.questions, id);
  const withQuestion = (question: Question | undefined): Run =>
    question ? { ...run, questions: { ...run.questions, [id]: question } } : run;
  switch (event.run_event) {
    case "cancel_requested":
      return { ...run, cancelRequested: true, cancelledBy: textOf(event.user), questions: closed(run.questions) };
    case "asked":
      return withQuestion(
        readQuestion(
          { ...event, state: run.cancelRequested ? "closed" : "open", asked_at: event.at },
          id,
          run.canControl,
        ),
      );
    case "answered":
      return withQuestion(asked && { ...asked, state: "answered", answer: readAnswer(event) });
    case "question_expired":
      return withQuestion(asked && { ...asked, state: "expired" });
    case "ended": {
      const { queued: _queued, retryAt: _retryAt, ...ended } = run;
      return {
        ...ended,
        questions: closed(run.questions),
        endedAt: dateOf(event.at),
        error: event.error,
        result: event.result,
      };
    }
    default:
      return run;
  }
}
