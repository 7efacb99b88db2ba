// Queues or starts a run, and gives the application the worker's side of it.

import { bad, check, checkObject, isSequence } from "../checks.ts";
import { RequestError } from "../errors.ts";
import { randomId } from "../id.ts";
import { hasCode } from "../runs/codes.ts";
import { checkId, textOfIds } from "../runs/ids.ts";
import type { Question } from "../runs/run.ts";
import { fieldsOf, type Metadata } from "../status.ts";
import { type Acknowledgement, type Calls, type OutgoingStatus, type Reply, runPath } from "./api.ts";
import { timeoutOf } from "./durations.ts";
import { checkBufferOptions, type PartWriter } from "./outbox.ts";
import type { EndState, Outcome } from "./outcome.ts";
import type { Answer, AskOptions } from "./questions.ts";
import { readStoredRun, type StoredRun } from "./stored.ts";
import { maxTextBytes, shortened } from "./text.ts";
import { warn } from "./warn.ts";
import { Worker, type WorkerOptions } from "./worker.ts";

export type { Answer, AskOptions, EndState, Outcome };

export interface RunOptions extends WorkerOptions {
  /** Default: a random one. Without `attempt`, an existing id continues that run. */
  readonly id?: string | number | undefined;
  readonly title?: string | undefined;
  /** The run times out when its worker is silent for so long. Default five minutes. */
  readonly timeoutMillis?: number | undefined;
  /** The same as text, such as `"90s"`. It takes precedence. */
  readonly timeout?: string | undefined;
  /** Default true. */
  readonly cancelable?: boolean | undefined;
  /** The users who may cancel and answer. Default: everyone who sees the conversation. */
  readonly controllers?: readonly (string | number)[] | undefined;
  readonly metadata?: Metadata | undefined;
  /**
   * The queue's count of tries, from 1, or `"next"`. A higher attempt restarts a run that is open, `failed` or
   * `timed_out`. A lower one rejects with the code `stale_attempt`, and one that another worker has with
   * `attempt_taken`. One that has failed or timed out rejects with `run_ended`, unless the run timed out before its
   * first worker arrived.
   */
  readonly attempt?: number | "next" | undefined;
  /** A restart keeps the text, questions and answers. Needs `attempt`. */
  readonly resume?: boolean | undefined;
  /** Rejects with the code `run_not_found` instead of creating the run. */
  readonly ifExists?: boolean | undefined;
  /** A label. Rejects with the code `run_exclusive` while another run with it is open in the conversation. */
  readonly exclusive?: string | undefined;
  /**
   * Rejects with the code `run_not_newest` unless this run is the newest with the label. `null`: unless there is none.
   */
  readonly ifNewest?: string | number | null | undefined;
  /** Allows `replace`. */
  readonly replace?: boolean | undefined;
  /** Makes it a step of that run, which must exist in the conversation and not be a step itself. */
  readonly parent?: string | number | undefined;
  /**
   * The run times out when it is queued for so long, also after `release`. At most 30 days.
   * Default a day after `queueRun`, and otherwise `timeout`.
   */
  readonly queueTimeoutMillis?: number | undefined;
  /** The same as text, such as `"2h"`. It takes precedence. */
  readonly queueTimeout?: string | undefined;
}

/** The options of a run that has no worker yet. */
export type QueueOptions = Omit<RunOptions, keyof WorkerOptions | "attempt" | "resume">;

export interface WorkerRun {
  readonly id: string;
  readonly conversation: string;
  readonly attempt: number;
  /**
   * With the option `attempt`, set if the run was completed, cancelled or deleted: skip the work. Without it, set
   * after any end, also a failure. The signal is then aborted, writes throw, and `end` is not needed.
   */
  readonly alreadyEnded: EndState | undefined;
  /**
   * Whether the start had `resume` and found the run.
   * If it had to create the run, earlier answers and `controllers` are gone.
   */
  readonly resumed?: boolean;
  /** As stored by the first start of this id, or by the last restart that gave any. */
  readonly metadata: Metadata;
  /**
   * Aborted when a user cancels (an `AbortError`), a later attempt takes over (an `AbortError` with the
   * code `stale_attempt`), the run is deleted before its point of no return (one with the code `run_deleted`),
   * the run times out (a `TimeoutError`) or it cannot continue.
   */
  readonly signal: AbortSignal;
  /** The writer of a part. Its deltas are published in `category`, by default `engine`. */
  part(name: string | number, options?: { readonly category?: string | undefined }): PartWriter;
  /** Publishes a status of the run, after the text written so far. */
  publish(status: OutgoingStatus): Promise<Acknowledgement>;
  /**
   * Resolves with the first answer. Rejects with the signal's reason, or with kind `timeout` when the question expires.
   */
  ask(text: string, options?: AskOptions): Promise<Answer>;
  /**
   * Queues text that replaces the part; needs the option `replace`. It supersedes the part's unsent text.
   * Viewers get more than 60 kB in several pieces.
   */
  replace(part: string | number, text: string, options?: { readonly category?: string | undefined }): void;
  /**
   * Resolves when the buffer is less than half full and holds less than 1 Mi. Await it before each write to
   * slow a fast source down. Rejects if the run takes no more text.
   */
  ready(): Promise<void>;
  /**
   * Resolves once the question is stored, with its answer if it has one by now.
   * To wait without a worker, call `release` next.
   */
  askWithoutWaiting(text: string, options?: AskOptions): Promise<Question>;
  /** The stored run, after the text written so far. After a resume it has the kept text, questions and answers. */
  get(options?: { readonly parts?: boolean }): Promise<StoredRun>;
  /** Set if an earlier attempt passed the point of no return: its work may be committed already. */
  readonly noReturnAttempt: number | undefined;
  /**
   * Await it before you commit the work. Once it resolves, no cancel is accepted in this attempt. If a cancel came
   * first, it rejects with the signal's reason. After any rejection, do not commit.
   */
  pointOfNoReturn(): Promise<void>;
  /** Starts a step of this run: a run with its own text, attempts and end. */
  step(options?: Omit<RunOptions, "parent">): Promise<WorkerRun>;
  /** Closes an open question. Rejects with the code `question_closed` if it was answered first. */
  withdraw(question: string | number): Promise<void>;
  /**
   * Sends the remaining text and ends the run. Resolves with its final state, which is the
   * earlier one if it had ended. If text was lost or the outcome is invalid, the run fails
   * and this rejects. If a later attempt has taken over, this changes nothing and rejects with
   * the code `stale_attempt`. Later calls return the same promise.
   */
  end(outcome?: Outcome): Promise<EndState>;
  /**
   * Sends the remaining text and stops the heartbeats without ending the run, so that another worker can continue it.
   * A run that was started with `attempt` is queued again, and its questions stay open. Without `attempt`, or if the
   * server cannot be reached, its `timeout` still applies.
   */
  release(): Promise<void>;
}

function idOf(options: QueueOptions): string {
  checkObject("the second argument", options, `{ id: "r1" }`);
  const { id = randomId() } = options;
  return checkId("run", id);
}

export async function queueRun(
  api: Calls,
  conversation: string | number,
  options: QueueOptions,
  signal?: AbortSignal,
): Promise<StoredRun> {
  const body = { ...startRequestOf(options), queued: true };
  const run = readStoredRun(await api.call("PUT", runPath(conversation, idOf(options)), { body, signal }));
  if (run.state === "completed" || run.state === "cancelled") {
    warn(
      { conversation, id: run.id },
      `it is queued again although it is ${run.state}, so its job will be skipped: give each job its own id`,
    );
  }
  return run;
}

export async function startRun(
  api: Calls,
  conversation: string,
  options: RunOptions,
  job?: Worker,
): Promise<WorkerRun> {
  const id = idOf(options);
  const path = runPath(conversation, id);
  checkBufferOptions(options);
  const claim = options.attempt === undefined ? undefined : randomId();
  const started = await api
    .call("PUT", path, { body: { ...startRequestOf(options), worker: claim } })
    .catch((error: unknown) => (hasCode(error, "run_deleted") ? deletedRunOf(options, job) : Promise.reject(error)));
  const worker = new Worker(api, conversation, id, started, claim, options, job);
  const partOf = (name: string | number, category = "engine") => worker.outbox.part(checkId("part", name), category);
  /** Work that catches a call's rejection after a stop has still learned of the stop. */
  const telling = <T>(call: Promise<T>): Promise<T> =>
    call.catch((error: unknown) => {
      worker.stopSignal.tell();
      throw error;
    });
  return {
    id,
    conversation,
    attempt: worker.attempt,
    resumed: Boolean(options.resume) && started.resumed === true,
    alreadyEnded: worker.alreadyEnded,
    noReturnAttempt: isSequence(started.no_return_attempt) ? started.no_return_attempt : undefined,
    metadata: fieldsOf(started.metadata),
    get signal() {
      return worker.stopSignal.read();
    },
    part: (name, { category } = {}) => partOf(name, category).writer,
    replace(name, text, { category } = {}) {
      // The server would append the text.
      if (started.replace !== true) {
        throw new RequestError("bad_request", "the run does not allow replacing: start it with `replace: true`", {
          code: "bad_request",
          errCode: 20101,
        });
      }
      partOf(name, category).replace(text);
    },
    ready: () => worker.outbox.ready(),
    publish: (status) => telling(worker.outbox.publish(status)),
    ask: (text, askOptions = {}) => telling(worker.ask(text, askOptions)),
    askWithoutWaiting: (text, askOptions = {}) => telling(worker.openQuestion(text, askOptions)),
    async get({ parts = true } = {}) {
      await worker.outbox.flush();
      return readStoredRun(await worker.get(parts));
    },
    withdraw: (question) => worker.withdraw(question),
    pointOfNoReturn: () => telling(worker.pointOfNoReturn()),
    step: (stepOptions) =>
      telling(startRun(api, conversation, { onError: options.onError, ...stepOptions, parent: id }, worker)),
    end: (outcome = {}) => worker.end(outcome),
    release: () => worker.release(),
  };
}

/** Takes the place of the reply to a start that a deletion has refused. */
const deletedRunOf = ({ replace }: RunOptions, job: Worker | undefined): Reply => ({
  rev: 1,
  state: job?.hasCommitted ? "running" : "cancelled",
  deleted: true,
  replace,
});

export const attemptEnded = (id: string, attempt: number, state: EndState): Error =>
  new RequestError(
    "refused",
    `attempt ${attempt} of run ${JSON.stringify(id)} has ended as ${state}: start a higher attempt`,
    { code: "run_ended", errCode: 20302 },
  );

/** The empty string tells the server that no run is expected. */
function expectedNewestOf(ifNewest: string | number | null | undefined): string | undefined {
  if (ifNewest === undefined) return undefined;
  return ifNewest === null || ifNewest === "" ? "" : checkId("run", ifNewest);
}

/** The fields of a `start` request. */
export function startRequestOf(options: RunOptions): object {
  const { title, cancelable, controllers, metadata, attempt, resume, exclusive, ifNewest, replace, parent } = options;
  check(
    "attempt",
    attempt,
    attempt === "next" || (isSequence(attempt) && attempt >= 1),
    `an integer from 1, or "next"`,
  );
  check("onError", options.onError, typeof options.onError === "function", "a function");
  if (resume && attempt === undefined) bad(`resume needs an attempt: add \`attempt: "next"\``);
  if (ifNewest !== undefined && exclusive === undefined) {
    bad("ifNewest needs exclusive: it compares runs with that label");
  }
  return {
    title: shortened(title, maxTextBytes),
    timeout: timeoutOf(options),
    cancelable,
    controllers: textOfIds(controllers),
    metadata,
    attempt,
    resume: resume || undefined,
    if_exists: options.ifExists || undefined,
    exclusive: exclusive === undefined ? undefined : checkId("label", exclusive),
    if_newest: expectedNewestOf(ifNewest),
    replace: replace || undefined,
    parent: parent === undefined ? undefined : checkId("run", parent),
    queue_timeout: timeoutOf(
      { timeout: options.queueTimeout, timeoutMillis: options.queueTimeoutMillis },
      "queueTimeout",
    ),
  };
}
