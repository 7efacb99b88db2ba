// A job's hold on its run. Unlike a Worker, it can start late, and it rejoins a run that has timed out.

import { deferred, pause, throwIfAborted } from "../../deferred.ts";
import type { StatuswireError } from "../../errors.ts";
import { randomId } from "../../id.ts";
import { hasCode } from "../../runs/codes.ts";
import { attemptOf } from "../../runs/run.ts";
import { type Calls, isTemporary, type Reply, runPath } from "../api.ts";
import { cancelReason, deletionReason, heartbeatsOf, named, nextChange, takeoverReason } from "../liveness.ts";
import { isFinal } from "../outcome.ts";
import { attemptEnded, startRequestOf } from "../run.ts";
import { SentBytes } from "../sent-bytes.ts";
import { warn } from "../warn.ts";
import { idle } from "./link.ts";
import type { Requests } from "./requests.ts";
import type { JobOptions } from "./types.ts";

/** Why an attempt can write no more. Only after `unreported` does the work go on. */
export interface Dismissal {
  readonly kind: "completed" | "cancelled" | "failed" | "held" | "replaced" | "unreported";
  readonly error: unknown;
}

interface WriteOptions {
  /** Runs before the request, and again after each rejoin. */
  readonly prepare?: () => Promise<void>;
  /** Ends the retries. */
  readonly signal?: AbortSignal;
}

/** A job that ends sooner needs no long poll, whose abort would cost it the connection. */
const watchDelayMillis = 50;
/** The time between two looks at a run that the server does not know. */
const unknownMillis = 2_000;

export const heldMillisOf = (error: unknown): number => (error as StatuswireError | null)?.retryAfterMillis ?? 1_000;

const needsRejoin = (error: unknown): boolean => hasCode(error, "run_ended") || hasCode(error, "stale_attempt");

const isUnknown = (error: unknown): boolean =>
  hasCode(error, "run_not_found") || (error as StatuswireError | null)?.code === "unknown_conversation";

export class Attempt {
  readonly conversation: string;
  readonly id: string;
  readonly path: string;
  /** Resolves when the attempt has started or is dismissed. */
  readonly started: Promise<void>;
  readonly sent = new SentBytes();
  /** The newest record of the run. */
  run: Reply = { rev: 0 };
  /** 0 until the attempt has started. */
  number = 0;
  /** Counts a rejoin when it begins, because a watch can show its effect before its own reply does. */
  rejoins = 0;
  /** Whether the run may have text that the work writes again. */
  repeatsText = false;
  cancel: Error | undefined;
  dismissal: Dismissal | undefined;
  readonly #requests: Requests;
  readonly #parent: Attempt | undefined;
  readonly #settings: Reply;
  readonly #onStop: (reason: unknown) => void;
  readonly #worker = randomId();
  readonly #quiet = new AbortController(); // ends the heartbeats and the poll
  #changed = deferred<void>();
  #rejoining: Promise<void> | undefined;
  #isDetached = false;
  #isWorking = true;

  /** `onStop` is called for a cancel and for a dismissal. */
  constructor(
    requests: Requests,
    conversation: string,
    id: string,
    options: JobOptions,
    parent: Attempt | undefined,
    onStop: (reason: unknown) => void,
  ) {
    this.conversation = conversation;
    this.id = id;
    this.path = runPath(conversation, id);
    this.#requests = requests;
    this.#parent = parent;
    this.#settings = {
      ...startRequestOf({ ...options, attempt: "next", resume: options.keepText }),
      job: true,
      worker: this.#worker,
    };
    this.#onStop = onStop;
    this.started = this.#start(parent);
  }

  /** Resolves at the next change of `run` or `dismissal`. */
  get changed(): Promise<void> {
    return this.#changed.promise;
  }

  get isDeleted(): boolean {
    return hasCode(this.dismissal?.error, "run_deleted");
  }

  /** Whether an attempt of the job has passed the point of no return. A deletion does not stop such work. */
  get hasCommitted(): boolean {
    return this.#parent ? this.#parent.hasCommitted : this.run.no_return_attempt !== undefined;
  }

  /** Sends a request that only the current attempt may make. It waits out an outage, and rejoins if necessary. */
  async write(request: (api: Calls) => Promise<Reply>, { prepare, signal }: WriteOptions = {}): Promise<Reply> {
    await this.started;
    for (let count = 0; ; count++) {
      await this.#rejoining;
      await prepare?.();
      const { number } = this;
      try {
        const reply = await this.#persist(async (api) => (this.number === number ? request(api) : undefined), signal);
        if (reply) return reply;
      } catch (error) {
        if (hasCode(error, "run_not_found") || hasCode(error, "run_deleted")) this.dismiss("unreported", error);
        if (this.isDeleted) throw this.dismissal?.error;
        if (this.dismissal || !needsRejoin(error)) throw error;
        if (count > 0) await idle(Math.min(100 * count, 1_000));
        await this.#rejoin();
      }
    }
  }

  /** A write whose reply is the run. */
  async change(method: string, route: string, body: object, options: WriteOptions): Promise<void> {
    await this.#observe(
      await this.write(
        (api) => api.call(method, this.path + route, { body: { ...body, attempt: this.number } }),
        options,
      ),
    );
  }

  /** The last write. */
  async report(route: "end" | "release", body: object, flush: () => Promise<void>): Promise<void> {
    this.#isWorking = false;
    const prepare = async (): Promise<void> => {
      await flush();
      this.#quiet.abort(); // they would take the report's effect for a reason to rejoin
      await this.#rejoining;
    };
    const claim = route === "release" && { worker: this.#worker };
    this.#store(
      await this.write(
        (api) =>
          api.call("POST", `${this.path}/${route}`, {
            body: this.sent.in({ ...body, ...claim, attempt: this.number }, this.number),
          }),
        { prepare },
      ),
    );
  }

  /** Nobody waits for the report any more, so a held run can no longer be left to the queue. */
  detach(): void {
    this.#isDetached = true;
    this.#quiet.abort();
  }

  noteCancel(): void {
    this.#onStop((this.cancel ??= cancelReason()));
  }

  /** For the error of a deleted run, the kind follows from the point of no return. */
  dismiss(kind: Dismissal["kind"], error: unknown): void {
    const isDeleted = hasCode(error, "run_deleted");
    if (this.dismissal && !(isDeleted && isUnknown(this.dismissal.error))) return;
    if (isUnknown(error) && this.number > 0) void this.#awaitDeletion();
    this.dismissal = isDeleted ? this.#dismissalForDeletion() : { kind, error };
    this.#quiet.abort();
    this.#changed.resolve();
    this.#onStop(this.dismissal.error);
  }

  warn(message: string, error?: unknown): void {
    warn(this, message, error);
  }

  /** Work that goes on unreported must still stop for a deletion. */
  async #awaitDeletion(): Promise<void> {
    while (this.#isWorking && !this.isDeleted) {
      await this.#requests.api.call("GET", `${this.path}?parts=false`).catch((error: unknown) => {
        if (hasCode(error, "run_deleted") && this.#isWorking) this.dismiss("unreported", error);
      });
      await idle(unknownMillis);
    }
  }

  #dismissalForDeletion(): Dismissal {
    const error = deletionReason();
    if (this.hasCommitted) return { kind: "unreported", error };
    this.cancel ??= error;
    return { kind: "cancelled", error };
  }

  #persist<T>(request: (api: Calls) => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (this.dismissal) return Promise.reject(this.dismissal.error);
    return this.#requests.persist(() => {
      throwIfAborted(signal);
      if (this.dismissal) throw this.dismissal.error;
      return request(this.#requests.api);
    });
  }

  async #start(parent: Attempt | undefined): Promise<void> {
    await parent?.started;
    if (parent?.dismissal)
      return this.dismiss(parent.dismissal.kind === "unreported" ? "unreported" : "failed", parent.dismissal.error);
    this.#settings.timeout ??= parent?.run.timeout;
    const run = await this.#claim();
    if (!run) return;
    this.#store(run);
    // An open run that is not queued is this worker's: the reply to its first request was lost.
    if (this.cancel && (isFinal(run.state) || run.queued === true)) this.dismiss("cancelled", this.cancel);
    if (this.dismissal) return;
    this.number = attemptOf(run.attempt);
    this.repeatsText = this.number > 1 && run.resumed !== true;
    this.#keepInTouch();
  }

  async #claim(): Promise<Reply | undefined> {
    while (!this.dismissal) {
      try {
        return await this.#persist((api) => api.call("PUT", this.path, { body: this.#settings }));
      } catch (error) {
        if (!hasCode(error, "run_held")) this.#onRefusedStart(error);
        else if (this.#isDetached) await idle(heldMillisOf(error));
        else this.dismiss("held", error);
      }
    }
    return undefined;
  }

  #rejoin(): Promise<void> {
    return (this.#rejoining ??= this.#startAgain().finally(() => (this.#rejoining = undefined)));
  }

  async #startAgain(): Promise<void> {
    this.rejoins++;
    try {
      const run = await this.#persist((api) =>
        api.call("PUT", this.path, { body: { ...this.#settings, attempt: this.number, if_exists: true } }),
      );
      this.#store(run);
      if (!isFinal(run.state) && run.queued !== true) this.number = attemptOf(run.attempt);
      else if (this.cancel) this.dismiss("cancelled", this.cancel);
      else this.dismiss("failed", attemptEnded(this.id, this.number, "failed"));
    } catch (error) {
      this.#onRefusedStart(error);
    }
  }

  /** Work that has begun stops if another worker has its run, the run has ended, or another run has its label. */
  #onRefusedStart(error: unknown): void {
    if (hasCode(error, "stale_attempt") || hasCode(error, "run_held") || hasCode(error, "attempt_taken")) {
      this.dismiss("replaced", takeoverReason(this.number || 1));
    } else
      this.dismiss(hasCode(error, "run_ended") || hasCode(error, "run_exclusive") ? "failed" : "unreported", error);
  }

  #keepInTouch(): void {
    const { signal } = this.#quiet;
    const { api } = this.#requests;
    const { intervalMillis, timeoutMillis } = heartbeatsOf(this.run);
    void this.#repeat(intervalMillis, intervalMillis, () =>
      api.call("POST", `${this.path}/heartbeat`, { body: { attempt: this.number }, signal, timeoutMillis }),
    );
    void this.#repeat(watchDelayMillis, 0, () => nextChange(api, this.path, Number(this.run.rev), signal));
  }

  async #repeat(firstMillis: number, intervalMillis: number, request: () => Promise<Reply>): Promise<void> {
    const { signal } = this.#quiet;
    for (let millis = firstMillis; ;) {
      await pause(millis, signal);
      if (signal.aborted) return;
      millis = intervalMillis;
      try {
        await this.#observe(await this.#requests.link.send(request));
      } catch (error) {
        if (signal.aborted) return;
        if (isTemporary(error)) millis = Math.min(intervalMillis || Infinity, 1_000);
        else if (needsRejoin(error)) await this.#rejoin();
        else this.dismiss("unreported", error);
      }
    }
  }

  async #observe(run: Reply): Promise<void> {
    if (this.#quiet.signal.aborted || !(Number(run.rev) > Number(this.run.rev))) return;
    if (run.state === "timed_out" || run.state === "failed" || attemptOf(run.attempt) !== this.number) {
      await this.#rejoin();
    } else this.#store(run);
  }

  #store(run: Reply): void {
    this.run = run;
    if (run.state === "completed") this.dismiss("completed", named("AbortError", "the run is completed"));
    else if (run.state === "cancelled" || run.cancel_requested === true) this.noteCancel();
    if (run.state === "cancelled") this.dismiss("cancelled", this.cancel);
    this.#changed.resolve();
    this.#changed = deferred();
  }
}
