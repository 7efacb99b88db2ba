// The public types of the job call.

import type { OutgoingStatus } from "../api.ts";
import type { Answer, AskOptions } from "../questions.ts";
import type { RunOptions } from "../run.ts";
import type { StoredRun } from "../stored.ts";

export type Work<T> = (job: Job) => T | Promise<T>;

/** Whether the queue delivers the job again. An object means that it does. */
export type Retry =
  | boolean
  | {
      /** The error is the queue's way to put the job off, and no failure. */
      readonly postponed?: boolean | undefined;
      readonly afterMillis?: number | undefined;
    };

/** A queue's adapter. The smallest is `{ retry: triesLeft > 0 }`. */
export interface JobQueue {
  /** What follows an error of the work. A function is called for a failed step, and again for its job. */
  readonly retry: Retry | ((error: unknown) => Retry | Promise<Retry>);
  /**
   * Puts this delivery off without using up a retry, and returns the error that the call then throws.
   * Without it, a second delivery waits in place.
   */
  readonly postpone?: ((millis: number) => Error | Promise<Error>) | undefined;
  /**
   * Returns the error with which the queue fails the job without a retry, for work that may or may not have finished.
   * Without it, the call returns.
   */
  readonly giveUp?: ((error: Error) => Error | Promise<Error>) | undefined;
  /**
   * When the job was first enqueued. It is skipped if its conversation or its run was deleted since, even if the id is in
   * use again. Default: the time of the call.
   */
  readonly enqueuedAt?: Date | undefined;
  /** Set if the queue starts other jobs when this one returns. It needs `postpone`. */
  readonly successors?: Successors | undefined;
}

/** With these, the call postpones a job that waits for an answer, and rejects after a cancel. */
export interface Successors {
  /** Whether `postpone` may have caused this delivery. Its work then never begins without the server. */
  readonly wasPostponed: boolean;
  /** Returns the error with which the queue gives the job up, without a retry and without its successors. */
  drop(): Error | Promise<Error>;
  /** Takes the place of `postpone` for a delivery that will only look for the answer. It may choose a longer time. */
  readonly postponeLook?: ((millis: number) => Error | Promise<Error>) | undefined;
}

/**
 * `skipped` means that another call has completed the job. A deleted job is `cancelled`.
 * `failed` is for work that may or may not have finished: see `Job.signal`.
 */
export type JobOutcome = "completed" | "skipped" | "cancelled" | "waiting" | "failed";

/** For a step whose result the call cannot restore by itself, such as an instance of a class or a large value. */
export interface ResultCodec<T> {
  /** Returns the JSON value to store in place of the result. It needs `decode`. */
  readonly encode?: ((result: T) => unknown) | undefined;
  /** Gets the stored JSON value when the step is skipped, and returns the result. */
  // oxlint-disable-next-line typescript/no-explicit-any -- like the result of JSON.parse, only the caller knows its type
  readonly decode?: ((stored: any) => T | Promise<T>) | undefined;
}

/** A stream, or a result that has one, such as that of the AI SDK's `streamText`. */
export type TextSource<T> =
  | AsyncIterable<T>
  | Iterable<T>
  | ReadableStream<T>
  | { readonly stream: AsyncIterable<T> | undefined }
  | { readonly fullStream: AsyncIterable<T> };

export interface StreamOptions<T> {
  /** Default `answer`. */
  readonly part?: string | number | undefined;
  /** Returns an item's text. Strings, UTF-8 bytes and the streams of the common models' SDKs need none. */
  readonly text?: ((item: T) => string | null | undefined) | undefined;
  /**
   * By default, a model's stream that closes before its ending is an error. `false` is for a host that sends no ending.
   * `true` also rejects a stream of your own that has no item.
   */
  readonly requireEnd?: boolean | undefined;
}

/** Settings that you omit stay as the run was queued. */
export interface JobOptions extends Omit<
  RunOptions,
  "id" | "attempt" | "resume" | "replace" | "ifNewest" | "bufferLength"
> {
  /** Without it, an error fails the run. */
  readonly queue?: JobQueue | undefined;
  /**
   * Abort it when the worker shuts down.
   * That aborts `job.signal`, and if the work then throws, the run is queued again without an error.
   * A `TimeoutError` as its reason is a failure instead.
   */
  readonly signal?: AbortSignal | undefined;
  /** Called before the call settles, unless the work has thrown or was postponed. */
  readonly onOutcome?: ((outcome: JobOutcome) => void) | undefined;
  /** Keeps the text of earlier attempts and appends to it, for work that continues from its own checkpoint. */
  readonly keepText?: boolean | undefined;
  /** The category of the text and the log. Default `engine`. */
  readonly category?: string | undefined;
  /**
   * The most text, as string length, that may wait to be stored. More is dropped, and the part says so. Default 16 Mi.
   */
  readonly bufferLength?: number | undefined;
}

/** The default `title` is the step's name. The default `timeout`, `category` and `onError` are the job's. */
export type StepOptions = Omit<JobOptions, "parent" | "queue" | "signal" | "onOutcome">;

export interface QuestionOptions extends Omit<AskOptions, "id" | "signal"> {
  /** Default: derived from the content, so that a later attempt finds the answer. */
  readonly id?: string | number | undefined;
}

/** What the work gets. Its text, log, progress and statuses neither wait for the server nor throw. */
export interface Job {
  readonly id: string;
  readonly conversation: string;
  /** Also grows after a postponement or a wait. It is 1 while the server has not been reached. */
  readonly attempt: number;
  /** How many attempts have followed a failure. */
  readonly retries: number;
  /**
   * Aborted when the work should stop: after a cancel or a deletion, at a shutdown, or if another worker has the run.
   * Stop by throwing. If work has read it and returns after the abort, an SDK may have stopped quietly: the run then
   * fails without a retry, unless the work has passed `commit`.
   */
  readonly signal: AbortSignal;
  part(name: string | number): { write(text: string | null | undefined): void };
  replace(part: string | number, text: string): void;
  /** Adds a line to the part `log`, which users can read. Beyond 1 MiB, only the last lines are kept. */
  log(line: string): void;
  /** With `done` and `total`, pages show a bar. Of calls in quick succession, only the last is sent. */
  progress(text: string, done?: number, total?: number): void;
  /** Publishes a status of the run, after the text written so far. */
  publish(status: OutgoingStatus): void;
  /**
   * Writes a whole stream to a part, and resolves with its text.
   * Rejects if a model's stream fails or is cut, or if the job was told to stop, even if the stream has simply ended.
   * If the model stops early, as at its length limit, the run says so.
   */
  stream<T>(source: TextSource<T> | PromiseLike<TextSource<T>>, options?: StreamOptions<T>): Promise<string>;
  /**
   * Resolves when the text and progress so far are stored, or the server is down.
   * Await it before work that blocks the event loop.
   */
  flush(): Promise<void>;
  /** The stored run, after the text written so far. */
  get(options?: { readonly parts?: boolean }): Promise<StoredRun>;
  /**
   * Waits for the answer, and holds the worker meanwhile.
   * Rejects with the signal's reason, or with the kind `timeout` when the question expires.
   */
  ask(text: string, options?: QuestionOptions): Promise<Answer>;
  /**
   * Like `ask` if the question has an answer.
   * Otherwise it rejects to unwind the work, and the call queues the run and returns.
   * Enqueue the job again after the answer.
   */
  askAndRelease(text: string, options?: Omit<QuestionOptions, "needsWorker">): Promise<Answer>;
  /**
   * Passes the point of no return and calls `action`, unless a cancel or a deletion came first.
   * A retry calls `action` again, so make it idempotent.
   */
  commit<T>(action: () => T | Promise<T>): Promise<T>;
  /**
   * Does `work` as the step `<id>.<name>`. A completed step is skipped, and gives the result that it had.
   * Rejects if the step is cancelled or waits.
   */
  step<T>(name: string | number, work: Work<T>, options?: StepOptions & ResultCodec<T>): Promise<T>;
}
