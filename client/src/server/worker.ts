// One attempt at a run. Heartbeats keep the run open, and a long poll reports cancels, answers,
// timeouts and later attempts.

import { checkSignal } from "../checks.ts";
import { deferred, pause, reasonOf, throwIfAborted, unlessAborted } from "../deferred.ts";
import { ClosedError, RequestError } from "../errors.ts";
import { randomId } from "../id.ts";
import { hasCode } from "../runs/codes.ts";
import { checkId } from "../runs/ids.ts";
import { attemptOf, type Question, readQuestion } from "../runs/run.ts";
import { fieldsOf } from "../status.ts";
import { type Calls, isTemporary, questionPath, type Reply, runPath } from "./api.ts";
import { type Failure, failureOf, hiddenError, type OnError, textOf } from "./failure.ts";
import { cancelReason, deletionReason, heartbeatsOf, named, nextChange, takeoverReason } from "./liveness.ts";
import { type BufferOptions, Outbox } from "./outbox.ts";
import { type Awareness, endRequestOf, type EndState, isFinal, type Outcome } from "./outcome.ts";
import {
  type Answer,
  answerOf,
  type AskOptions,
  askRequestOf,
  questionExpired,
  questionWithdrawn,
} from "./questions.ts";
import { SentBytes } from "./sent-bytes.ts";
import { StopSignal } from "./stop-signal.ts";
import { shortenedQuestion } from "./text.ts";

export interface WorkerOptions extends BufferOptions {
  /**
   * Receives the error that ends the run or its attempt, and returns the text for users. By default they learn only
   * that it failed. Services and operators get the whole message. Steps inherit it.
   */
  readonly onError?: OnError | undefined;
}

export class Worker {
  readonly aborted = new AbortController();
  readonly stopSignal: StopSignal;
  readonly outbox: Outbox;
  readonly attempt: number;
  /** Set if the start found nothing to do. */
  readonly alreadyEnded: EndState | undefined;
  readonly #api: Calls;
  /** Added to every write. Empty for a caller that named no attempt. */
  readonly #fence: { readonly attempt?: number };
  /** The token with which the start claimed its attempt. */
  readonly #claim: string | undefined;
  readonly #explain: (exception: unknown) => Failure;
  readonly #path: string;
  /** The worker of this step's run, if it has started the step. */
  readonly #job: Worker | undefined;
  readonly #stopped = new AbortController(); // ends the heartbeats and the poll
  readonly #takenOver = new AbortController(); // ends the retries of statuses
  readonly #sent = new SentBytes();
  #run: Reply = { rev: 0 };
  #changed = deferred<void>();
  #ending: Promise<EndState> | undefined;
  #releasing: Promise<void> | undefined;
  #superseded: Error | undefined;
  #cancel: Error | undefined;
  #deletion: Error | undefined;

  constructor(
    api: Calls,
    conversation: string,
    id: string,
    started: Reply,
    claim: string | undefined,
    options: WorkerOptions,
    job: Worker | undefined,
  ) {
    const hasAttempt = claim !== undefined;
    const path = runPath(conversation, id);
    this.#api = api;
    this.#path = path;
    this.#claim = claim;
    this.#job = job;
    this.stopSignal = new StopSignal(this.aborted.signal, job?.stopSignal);
    this.#explain = (exception) => failureOf(exception, { conversation, id }, options.onError);
    this.attempt = attemptOf(started.attempt);
    this.#fence = hasAttempt ? { attempt: this.attempt } : {};
    this.outbox = new Outbox(
      (status, batchMillis) =>
        this.#write(async () => {
          const fields = { ...status, run: id, ...this.#fence };
          const reply = await api.store(conversation, fields, this.#takenOver.signal, batchMillis);
          this.#sent.add(fields, reply);
          return reply;
        }).catch((error: unknown) => {
          // As after a cancel, writing text does not throw.
          const isDiscarded = error === this.#deletion && (status.append !== undefined || this.hasCommitted);
          return isDiscarded ? { seq: 0 } : Promise.reject(error);
        }),
      (error) => void this.#lose(error),
      options,
    );
    if (started.deleted === true) this.#noteDeletion();
    this.#update(started);
    this.stopSignal.tell();
    this.alreadyEnded = endStateAtStart(started, hasAttempt);
    if (this.alreadyEnded) {
      this.#ending = Promise.resolve(this.alreadyEnded);
      this.#stop(reasonOf(this.aborted.signal));
    }
    const { intervalMillis, timeoutMillis } = heartbeatsOf(started);
    const { signal } = this.#stopped;
    void this.#repeat(async () => {
      await pause(intervalMillis, signal);
      return this.#write(() =>
        api.call("POST", `${path}/heartbeat`, { signal, timeoutMillis, ...(hasAttempt && { body: this.#fence }) }),
      );
    });
    void this.#repeat(() => this.#write(() => nextChange(api, path, Number(this.#run.rev), signal)));
  }

  /** Whether this attempt or its job has passed the point of no return. A deletion does not stop such work. */
  get hasCommitted(): boolean {
    const hasPassed = this.#run.no_return_attempt === this.attempt || this.#job?.hasCommitted === true;
    return hasPassed && !(this.#deletion && this.aborted.signal.reason === this.#deletion);
  }

  /** Gets the stored run. If it shows a cancel, the signal is aborted before the caller sees it. */
  async get(withParts: boolean): Promise<Reply> {
    const run = await this.#send(() => this.#api.call("GET", withParts ? this.#path : `${this.#path}?parts=false`));
    if (run.cancel_requested === true) {
      this.#update({ ...run, parts: undefined });
      this.stopSignal.tell();
    }
    return run;
  }

  /** Stores a question and returns it in its current state. */
  async openQuestion(text: string, asking: AskOptions): Promise<Question> {
    const { id: given = randomId(), signal } = asking;
    const id = checkId("question", given);
    const body = { ...askRequestOf(asking), ...this.#fence };
    checkSignal(signal);
    await this.outbox.flush();
    throwIfAborted(signal);
    const run = await this.#write(async () =>
      this.#api.call("PUT", questionPath(this.#path, id), {
        body: { text: await shortenedQuestion(text), ...body },
        signal: this.aborted.signal,
      }),
    );
    this.#update(run);
    throwIfAborted(this.aborted.signal);
    return readQuestion(fieldsOf(run.questions)[id], id);
  }

  async ask(text: string, options: AskOptions): Promise<Answer> {
    const { signal } = this.aborted;
    const { id } = await this.openQuestion(text, options);
    for (let hasWithdrawn = false; ;) {
      throwIfAborted(signal);
      const { state, answer } = fieldsOf(fieldsOf(this.#run.questions)[id]);
      if (state === "answered") return answerOf(answer);
      if (hasWithdrawn) throwIfAborted(options.signal);
      if (state === "expired") throw questionExpired(text);
      throwIfAborted(this.#stopped.signal);
      if (state === "closed") throw questionWithdrawn(text);
      hasWithdrawn = options.signal?.aborted === true;
      // The caller has stopped waiting, even if the question cannot be withdrawn.
      if (hasWithdrawn) await this.withdraw(id).catch(() => {});
      else await unlessAborted(unlessAborted(this.#changed.promise, signal), options.signal).catch(() => {});
    }
  }

  async withdraw(id: string | number): Promise<void> {
    const query = this.#fence.attempt === undefined ? "" : `?attempt=${this.attempt}`;
    try {
      this.#update(await this.#write(() => this.#api.call("DELETE", questionPath(this.#path, id) + query)));
    } catch (error) {
      if (hasCode(error, "question_closed")) await this.#reload(); // gives `ask` the answer
      throw error;
    }
  }

  async pointOfNoReturn(): Promise<void> {
    const { signal } = this.aborted;
    await this.outbox.flush(); // lost text fails the run, so it must show before the commit
    throwIfAborted(signal);
    if (this.#ending || this.#releasing) throw new ClosedError("the run has ended or was released");
    try {
      this.#update(
        await this.#write(() =>
          this.#api.call("PATCH", this.#path, { body: { cancelable: false, ...this.#fence }, signal }),
        ),
      );
    } catch (error) {
      if (error === this.#deletion && this.hasCommitted) return;
      if (!hasCode(error, "run_cancelled")) throw error;
      this.#noteCancel();
    }
    throwIfAborted(signal);
    if (this.#run.no_return_attempt !== this.attempt) {
      throw new RequestError("not_served", "the server did not confirm the point of no return: do not commit the work");
    }
  }

  end(outcome: Outcome): Promise<EndState> {
    return (this.#ending ??= this.#end(outcome).finally(() => this.#stop()));
  }

  release(): Promise<void> {
    return (this.#releasing ??= this.#release());
  }

  async #release(): Promise<void> {
    this.outbox.close(new ClosedError("the run was released"));
    let holdsRun: boolean;
    try {
      await this.outbox.flush();
      holdsRun = this.#claim !== undefined && !this.#ending && !this.#stopped.signal.aborted;
    } finally {
      this.#stop();
    }
    // After an error the run is another worker's, or it times out.
    if (holdsRun) {
      const body = this.#lastWrite({ worker: this.#claim, keep_timeout: true });
      await this.#api.call("POST", `${this.#path}/release`, { body }).catch(() => {});
    }
  }

  async #end(outcome: Outcome): Promise<EndState> {
    this.outbox.close(new ClosedError("the run has ended"));
    const awareness = this.#awareness(); // a cancel during the flush finds the work finished
    try {
      await this.outbox.flush();
      const request = endRequestOf(outcome, this.#explain, {
        cancel: this.#cancel,
        awareness,
        noReturnAttempt: this.#run.no_return_attempt,
      });
      return await this.#sendEnd(request).catch((error: unknown) => {
        if (error !== this.#deletion) throw error;
        return this.hasCommitted ? (fieldsOf(request).state as EndState) : "cancelled";
      });
    } catch (failure) {
      if (hasCode(failure, "run_ended") && !this.#superseded) return this.#finalState();
      if (this.#superseded) throw this.#superseded;
      // During an outage another attempt would only double the wait: the run times out.
      if (!isTemporary(failure)) {
        // The server's words about a limit tell users that their message was too large, and quote nothing.
        const error = hasCode(failure, "run_limit") ? textOf(failure) : hiddenError;
        await this.#sendEnd(endRequestOf({ error, internalError: failure }, this.#explain)).catch(() => {});
      }
      throw failure;
    }
  }

  #awareness(): Awareness {
    if (this.stopSignal.wasTold) return "told";
    return this.stopSignal.wasRead && this.aborted.signal.aborted ? "unknown" : "unaware";
  }

  async #sendEnd(body: object): Promise<EndState> {
    if (isFinal(this.#run.state)) return this.#run.state;
    return (await this.#write(() => this.#api.call("POST", `${this.#path}/end`, { body: this.#lastWrite(body) })))
      .state as EndState;
  }

  #lastWrite(body: object): object {
    return this.#sent.in({ ...body, ...this.#fence }, this.#fence.attempt);
  }

  async #finalState(): Promise<EndState> {
    if (!isFinal(this.#run.state)) {
      await this.#reload().catch((error: unknown) => error === this.#deletion || Promise.reject(error));
    }
    if (this.#superseded) throw this.#superseded;
    return isFinal(this.#run.state) || !this.#deletion ? (this.#run.state as EndState) : "cancelled";
  }

  async #reload(): Promise<void> {
    this.#update(await this.#send(() => this.#api.call("GET", `${this.#path}?parts=false`)));
  }

  /** Sends a request, unless the run is deleted. */
  async #send<T>(request: () => Promise<T>): Promise<T> {
    if (this.#deletion) throw this.#deletion;
    try {
      return await request();
    } catch (error) {
      throw hasCode(error, "run_deleted") ? this.#noteDeletion() : error;
    }
  }

  #noteDeletion(): Error {
    if (this.#deletion) return this.#deletion;
    const deletion = (this.#deletion = deletionReason());
    this.#stopped.abort(deletion);
    if (!this.hasCommitted) this.aborted.abort((this.#cancel ??= deletion));
    this.#changed.resolve();
    return deletion;
  }

  /** Sends a request that only the current attempt may make. */
  async #write<T>(request: () => Promise<T>): Promise<T> {
    if (this.#superseded) throw this.#superseded;
    try {
      return await this.#send(request);
    } catch (error) {
      throw hasCode(error, "stale_attempt") ? this.#supersede() : error;
    }
  }

  #supersede(): Error {
    this.#superseded ??= takeoverReason(this.attempt);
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
    else if (run.cancel_requested === true) this.#noteCancel();
    if (isFinal(run.state)) {
      this.#stop(this.#ending ? undefined : named("AbortError", `the run has ended as ${run.state}`));
    }
    this.#changed.resolve();
    this.#changed = deferred();
  }

  #noteCancel(): void {
    this.aborted.abort((this.#cancel ??= cancelReason()));
  }

  /** With a reason, the end is not the application's own. */
  #stop(reason?: unknown): void {
    this.#stopped.abort(reason ?? new ClosedError("the run has ended"));
    this.outbox.close(reasonOf(this.#stopped.signal) as Error);
    if (reason !== undefined) this.aborted.abort(reason);
    this.#changed.resolve();
  }
}

/** Undefined if the start has found work to do. */
function endStateAtStart(started: Reply, hasAttempt: boolean): EndState | undefined {
  if (isFinal(started.state)) return started.state;
  // A cancelled run is not restarted: it still belongs to the earlier attempt.
  return hasAttempt && started.cancel_requested === true ? "cancelled" : undefined;
}
