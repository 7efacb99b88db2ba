// One attempt at a run. Heartbeats keep the run open, and a long poll reports cancels, answers,
// timeouts and later attempts.

import { shown } from "../checks.ts";
import type { Widened } from "../compatible.ts";
import { deferred, pause, reasonOf, throwIfAborted, unlessAborted } from "../deferred.ts";
import { ClosedError, RequestError, StatuswireError } from "../errors.ts";
import { randomId } from "../id.ts";
import { hasCode } from "../runs/codes.ts";
import { checkId } from "../runs/ids.ts";
import { attemptOf, type Question, readQuestion } from "../runs/run.ts";
import { fieldsOf, type Metadata } from "../status.ts";
import { type Api, attemptMillis, questionPath, runPath } from "./api.ts";
import { millisOf, timeoutOf } from "./durations.ts";
import { type BufferOptions, Outbox } from "./outbox.ts";
import { shortened, shortenedQuestion } from "./text.ts";

export interface AskOptions<Id = Widened> {
  /** Default: a random one. Asking again with the same id and content, also after a resume, gives the same question. */
  readonly id?: Id;
  /** The valid answers. Default: any value. */
  readonly options?: readonly string[];
  /** Default a day, at most 30 days. */
  readonly timeoutMillis?: number;
  /** The same as text, such as `"7d"`. It takes precedence. */
  readonly timeout?: string;
  readonly metadata?: Metadata;
}

export interface Answer {
  readonly user: string;
  readonly value: unknown;
}

export type EndState = "completed" | "failed" | "cancelled" | "timed_out";

export interface Outcome {
  /** Default: `cancelled` after a user's cancel, `failed` with an `error`, and otherwise `completed`. */
  readonly state?: Exclude<EndState, "timed_out">;
  /** Users see it. Of an Error, only the message is sent. */
  readonly error?: unknown;
  readonly result?: unknown;
}

type Reply = Record<string, unknown>;

const pollMillis = 25_000;
const defaultTimeoutMillis = 300_000;
/** Older servers reject a longer error instead of cutting it. */
const maxErrorBytes = 4_096;

export class Worker {
  readonly aborted = new AbortController();
  readonly outbox: Outbox;
  readonly attempt: number;
  /** Set if the start found nothing to do. */
  readonly alreadyEnded: EndState | undefined;
  readonly #api: Api;
  /** Added to every write. Empty for a caller that named no attempt, as older servers require. */
  readonly #fence: { readonly attempt?: number };
  readonly #path: string;
  readonly #stopped = new AbortController(); // ends the heartbeats and the poll
  readonly #takenOver = new AbortController(); // ends the retries of statuses
  #run: Reply = { rev: 0 };
  #changed = deferred<void>();
  #ending: Promise<EndState> | undefined;
  #superseded: Error | undefined;

  constructor(api: Api, conversation: string, id: string, started: Reply, hasAttempt: boolean, buffering: BufferOptions) {
    const path = runPath(conversation, id);
    this.#api = api;
    this.#path = path;
    this.attempt = attemptOf(started.attempt);
    this.#fence = hasAttempt ? { attempt: this.attempt } : {};
    this.outbox = new Outbox(
      (status, batchMillis) => this.#write(() => api.publish(conversation, { ...status, run: id, ...this.#fence }, this.#takenOver.signal, batchMillis)),
      (error) => void this.#lose(error),
      buffering,
    );
    this.#update(started);
    // A cancelled run is not restarted: it still belongs to the earlier attempt.
    this.alreadyEnded = isFinal(started.state) ? started.state : hasAttempt && started.cancel_requested === true ? "cancelled" : undefined;
    if (this.alreadyEnded) {
      this.#ending = Promise.resolve(this.alreadyEnded);
      this.#stop(reasonOf(this.aborted.signal));
    }
    const interval = (millisOf(started.timeout) || defaultTimeoutMillis) / 3;
    const { signal } = this.#stopped;
    void this.#repeat(async () => {
      await pause(interval, signal);
      const timeoutMillis = Math.min(Math.max(interval, 5_000), attemptMillis);
      return this.#write(() => api.call("POST", `${path}/heartbeat`, { signal, timeoutMillis, ...(hasAttempt && { body: this.#fence }) }));
    });
    void this.#repeat(async () => {
      const rev = Number(this.#run.rev);
      const run = await api.call("GET", `${path}?parts=false&wait=${pollMillis}ms&rev=${rev}`, { signal, timeoutMillis: pollMillis + attemptMillis });
      if (!(Number(run.rev) > rev)) await pause(100, signal); // a stopping server or a cache may reply at once
      return run;
    });
  }

  /** Stores a question and returns it in its current state. */
  async openQuestion(text: string, asking: AskOptions): Promise<Question> {
    const { id: given = randomId(), options, metadata } = asking;
    const id = checkId("question", given);
    const body = { options, timeout: timeoutOf(asking), metadata, ...this.#fence };
    await this.outbox.flush();
    const run = await this.#write(async () => this.#api.call("PUT", questionPath(this.#path, id), { body: { text: await shortenedQuestion(text), ...body }, signal: this.aborted.signal }));
    this.#update(run);
    throwIfAborted(this.aborted.signal);
    return readQuestion(fieldsOf(run.questions)[id], id);
  }

  async ask(text: string, options: AskOptions): Promise<Answer> {
    const { signal } = this.aborted;
    const { id } = await this.openQuestion(text, options);
    for (;;) {
      throwIfAborted(signal);
      const { state, answer } = fieldsOf(fieldsOf(this.#run.questions)[id]);
      if (state === "answered") return { user: String(fieldsOf(answer).user), value: fieldsOf(answer).value };
      if (state === "expired") throw new RequestError("timeout", `nobody answered the question ${shown(text)} in time`);
      throwIfAborted(this.#stopped.signal);
      await unlessAborted(this.#changed.promise, signal);
    }
  }

  end(outcome: Outcome): Promise<EndState> {
    return (this.#ending ??= this.#end(outcome).finally(() => this.#stop()));
  }

  release(): Promise<void> {
    this.outbox.close(new ClosedError("the run was released"));
    return this.outbox.flush().finally(() => this.#stop());
  }

  async #end({ state, error, result }: Outcome): Promise<EndState> {
    this.outbox.close(new ClosedError("the run has ended"));
    try {
      await this.outbox.flush();
      state ??= this.#run.cancel_requested === true ? "cancelled" : error === undefined || error === null ? "completed" : "failed";
      return await this.#sendEnd({ state, result, error: state === "cancelled" ? undefined : describe(error) });
    } catch (failure) {
      if (hasCode(failure, "run_ended") && !this.#superseded) return this.#finalState();
      if (this.#superseded) throw this.#superseded;
      // During an outage another attempt would only double the wait: the run times out.
      if (!isTemporary(failure)) await this.#sendEnd({ state: "failed", error: describe(failure) }).catch(() => {});
      throw failure;
    }
  }

  async #sendEnd(body: object): Promise<EndState> {
    if (isFinal(this.#run.state)) return this.#run.state;
    return (await this.#write(() => this.#api.call("POST", `${this.#path}/end`, { body: { ...body, ...this.#fence } }))).state as EndState;
  }

  async #finalState(): Promise<EndState> {
    if (!isFinal(this.#run.state)) this.#update(await this.#api.call("GET", `${this.#path}?parts=false`));
    if (this.#superseded) throw this.#superseded;
    return this.#run.state as EndState;
  }

  /** Sends a request that only the current attempt may make. */
  async #write<T>(request: () => Promise<T>): Promise<T> {
    if (this.#superseded) throw this.#superseded;
    try {
      return await request();
    } catch (error) {
      throw hasCode(error, "stale_attempt") ? this.#supersede() : error;
    }
  }

  #supersede(): Error {
    const error = new RequestError("refused", `a later attempt has taken over the run from attempt ${this.attempt}`, { code: "stale_attempt", errCode: 20311 });
    this.#superseded ??= Object.assign(error, { name: "AbortError" });
    this.#takenOver.abort(this.#superseded);
    this.#stop(this.#superseded);
    return this.#superseded;
  }

  /** An outage is waited out, because the server does not count it as silence. */
  async #repeat(request: () => Promise<Reply>): Promise<void> {
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      try {
        this.#update(await request());
      } catch (error) {
        if (signal.aborted) return;
        if (isTemporary(error)) await pause(1_000, signal);
        else this.#stop(error);
      }
    }
  }

  /** Text is lost. The run fails now, so that it does not stay open if the worker stops at the error. */
  async #lose(cause: unknown): Promise<void> {
    if (hasCode(cause, "run_ended")) await this.#finalState().catch(() => {}); // gives the signal the better reason
    this.aborted.abort(cause);
    await this.end({}).catch(() => {}); // the application's own call reports it
  }

  #update(run: Reply): void {
    if (!(Number(run.rev) > Number(this.#run.rev))) return;
    if (attemptOf(run.attempt) > this.attempt) return void this.#supersede();
    this.#run = run;
    if (run.state === "timed_out") this.#stop(named("TimeoutError", "the run timed out"));
    else if (run.cancel_requested === true) this.aborted.abort(named("AbortError", "a user cancelled the run"));
    if (isFinal(run.state)) this.#stop(this.#ending ? undefined : named("AbortError", `the run has ended as ${run.state}`));
    this.#changed.resolve();
    this.#changed = deferred();
  }

  /** With a reason, the end is not the application's own. */
  #stop(reason?: unknown): void {
    this.#stopped.abort(reason ?? new ClosedError("the run has ended"));
    this.outbox.close(reasonOf(this.#stopped.signal) as Error);
    if (reason !== undefined) this.aborted.abort(reason);
    this.#changed.resolve();
  }
}

const isFinal = (state: unknown): state is EndState => state === "completed" || state === "failed" || state === "cancelled" || state === "timed_out";
const isTemporary = (error: unknown): boolean => error instanceof StatuswireError && error.retryable;

/** `fetch` and model SDKs recognize an abort by the name of the error. */
const named = (name: string, message: string): Error => Object.assign(new Error(message), { name });

const describe = (error: unknown): unknown => shortened(error instanceof Error ? error.message : error, maxErrorBytes);
