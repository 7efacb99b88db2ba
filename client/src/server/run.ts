// The worker's side of a run. Heartbeats keep it open, and a long poll reports cancels,
// answers and timeouts.

import { bad, shown } from "../checks.ts";
import { deferred, pause, reasonOf, throwIfAborted, unlessAborted } from "../deferred.ts";
import { ClosedError, RequestError, StatuswireError } from "../errors.ts";
import { randomId } from "../id.ts";
import { fieldsOf, type Metadata } from "../status.ts";
import { type Acknowledgement, type Api, attemptMillis, checkId, conversationPath, type OutgoingStatus } from "./api.ts";
import { Outbox, type PartWriter } from "./outbox.ts";

export interface RunOptions {
  /** Default: a random one. An existing id continues that run. */
  readonly id?: string | undefined;
  readonly title?: string | undefined;
  /** The run times out when its worker is silent for so long. Default five minutes. */
  readonly timeoutMillis?: number | undefined;
  /** Default true. */
  readonly cancelable?: boolean | undefined;
  /** The users who may cancel and answer. Default: everyone who sees the conversation. */
  readonly controllers?: readonly string[] | undefined;
  readonly metadata?: Metadata | undefined;
}

export interface AskOptions {
  /** Default: a random one. */
  readonly id?: string;
  /** The valid answers. Default: any value. */
  readonly options?: readonly string[];
  /** Default a day. */
  readonly timeoutMillis?: number;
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

export interface WorkerRun {
  readonly id: string;
  readonly conversation: string;
  /** As stored by the first start of this id. */
  readonly metadata: Metadata;
  /** Aborted when a user cancels (an `AbortError`), the run times out (a `TimeoutError`) or it cannot continue. */
  readonly signal: AbortSignal;
  /** The writer of a part. Its deltas are published in `category`, by default `engine`. */
  part(name: string, options?: { readonly category?: string | undefined }): PartWriter;
  /** Publishes a status of the run, after the text written so far. */
  publish(status: OutgoingStatus): Promise<Acknowledgement>;
  /** Resolves with the first answer. Rejects with the signal's reason, or with kind `timeout` when the question expires. */
  ask(text: string, options?: AskOptions): Promise<Answer>;
  /**
   * Sends the remaining text and ends the run. Resolves with its final state, which is the
   * earlier one if it had ended. If text was lost or the outcome is invalid, the run fails
   * and this rejects. Later calls return the same promise.
   */
  end(outcome?: Outcome): Promise<EndState>;
  /** Sends the remaining text and stops the heartbeats without ending the run, so that another worker can continue it. */
  release(): Promise<void>;
}

type Reply = Record<string, unknown>;

const runEnded = 20302;
const pollMillis = 25_000;
/** As JSON, this many characters always fit the 4 kB of a run's error. */
const maxError = 680;

export async function startRun(api: Api, conversation: string, options: RunOptions): Promise<WorkerRun> {
  const { id = randomId(), title, timeoutMillis, cancelable, controllers, metadata } = options;
  const path = `${conversationPath(conversation)}/runs/${checkId("run", id)}`;
  const started = await api.call("PUT", path, { body: { title, timeout: durationOf(timeoutMillis), cancelable, controllers, metadata } });
  const worker = new Worker(api, conversation, id, path, started);
  return {
    id,
    conversation,
    metadata: fieldsOf(started.metadata),
    signal: worker.aborted.signal,
    part: (name, { category = "engine" } = {}) => worker.outbox.part(checkId("part", name), category),
    publish: (status) => worker.outbox.publish(status),
    ask: (text, askOptions = {}) => worker.ask(text, askOptions),
    end: (outcome = {}) => worker.end(outcome),
    release: () => worker.release(),
  };
}

class Worker {
  readonly aborted = new AbortController();
  readonly outbox: Outbox;
  readonly #api: Api;
  readonly #path: string;
  readonly #stopped = new AbortController(); // ends the heartbeats and the poll
  #run: Reply = { rev: 0 };
  #changed = deferred<void>();
  #ending: Promise<EndState> | undefined;

  constructor(api: Api, conversation: string, id: string, path: string, started: Reply) {
    this.#api = api;
    this.#path = path;
    this.outbox = new Outbox(
      (status) => api.publish(conversation, { ...status, run: id }),
      (error) => void this.#lose(error),
    );
    this.#update(started);
    const interval = millisOf(started.timeout) / 3;
    const { signal } = this.#stopped;
    void this.#repeat(async () => {
      await pause(interval, signal);
      return api.call("POST", `${path}/heartbeat`, { signal, timeoutMillis: Math.min(Math.max(interval, 5_000), attemptMillis) });
    });
    void this.#repeat(async () => {
      const rev = Number(this.#run.rev);
      const run = await api.call("GET", `${path}?parts=false&wait=${pollMillis}ms&rev=${rev}`, { signal, timeoutMillis: pollMillis + attemptMillis });
      if (!(Number(run.rev) > rev)) await pause(100, signal); // a stopping server or a cache may reply at once
      return run;
    });
  }

  async ask(text: string, { id = randomId(), options, timeoutMillis, metadata }: AskOptions): Promise<Answer> {
    const { signal } = this.aborted;
    const path = `${this.#path}/questions/${checkId("question", id)}`;
    await this.outbox.flush();
    this.#update(await this.#api.call("PUT", path, { body: { text, options, timeout: durationOf(timeoutMillis), metadata }, signal }));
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
      if (hasEnded(failure)) return this.#finalState();
      // During an outage another attempt would only double the wait: the run times out.
      if (!isTemporary(failure)) await this.#sendEnd({ state: "failed", error: describe(failure) }).catch(() => {});
      throw failure;
    }
  }

  async #sendEnd(body: object): Promise<EndState> {
    if (isFinal(this.#run.state)) return this.#run.state;
    return (await this.#api.call("POST", `${this.#path}/end`, { body })).state as EndState;
  }

  async #finalState(): Promise<EndState> {
    if (!isFinal(this.#run.state)) this.#update(await this.#api.call("GET", `${this.#path}?parts=false`));
    return this.#run.state as EndState;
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
    if (hasEnded(cause)) await this.#finalState().catch(() => {}); // gives the signal the better reason
    this.aborted.abort(cause);
    await this.end({}).catch(() => {}); // the application's own call reports it
  }

  #update(run: Reply): void {
    if (!(Number(run.rev) > Number(this.#run.rev))) return;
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
const hasEnded = (error: unknown): boolean => error instanceof StatuswireError && error.errCode === runEnded;

/** `fetch` and model SDKs recognize an abort by the name of the error. */
const named = (name: string, message: string): Error => Object.assign(new Error(message), { name });

function describe(error: unknown): unknown {
  const text = error instanceof Error ? error.message : error;
  return typeof text === "string" ? text.slice(0, maxError).replace(/\p{Surrogate}/gu, "\ufffd") : text;
}

function durationOf(millis: number | undefined): string | undefined {
  if (millis === undefined) return undefined;
  if (!(Number.isFinite(millis) && millis > 0)) bad(`timeoutMillis must be a positive number, not ${shown(millis)}`);
  return `${Math.ceil(millis)}ms`;
}

const unitMillis: Readonly<Record<string, number>> = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1 };

/** Reads a duration as the server writes it, such as `1m30s`. */
function millisOf(duration: unknown): number {
  const terms = [...String(duration).matchAll(/([\d.]+)(ms|h|m|s)/g)];
  return terms.reduce((sum, [, count, unit]) => sum + Number(count) * (unitMillis[unit ?? ""] ?? 0), 0) || 300_000;
}
