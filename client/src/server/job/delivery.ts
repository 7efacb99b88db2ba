// One execution of a job or a step: start the attempt, call the work, and report how it ended.

import { reasonOf, throwIfAborted, unlessAborted } from "../../deferred.ts";
import { ClosedError } from "../../errors.ts";
import { errorFieldsOf, failureOf, hiddenJobError } from "../failure.ts";
import { warn } from "../warn.ts";
import { Attempt } from "./attempt.ts";
import {
  decide,
  type Conclusion,
  type Exit,
  isShutdown,
  revise,
  type Unwinding,
  type Verdict,
  verdictOf,
} from "./decide.ts";
import { Output } from "./output.ts";
import { report } from "./report.ts";
import { graceMillis, type Requests } from "./requests.ts";
import { type ResultOwner, storedFormOf } from "./result.ts";
import type { JobOptions, ResultCodec, Retry } from "./types.ts";
import { WorkSignal } from "./work-signal.ts";

/** A run to work on. */
export interface Target {
  readonly requests: Requests;
  readonly conversation: string;
  readonly id: string;
  readonly options: JobOptions;
  readonly parent?: Delivery;
  readonly decode?: ResultCodec<unknown>["decode"];
  /** The run was held or waiting. Only the server can say that this is over. */
  readonly hasWaited?: boolean | undefined;
}

export const resultOwnerOf = (target: Target): ResultOwner => ({
  isStep: target.parent !== undefined,
  decode: target.decode,
  warn: (message, error) => warn(target, message, error),
});

export class Delivery {
  readonly target: Target;
  readonly attempt: Attempt;
  readonly output: Output;
  /** The steps that this attempt is doing, or has done. Another one with such an id would be skipped. */
  readonly stepIds = new Set<string>();
  /** By a step's id, the id of the job or step that does it. The step `a.b` has the id of `b` inside `a`. */
  readonly stepOwners: Map<string, string>;
  unwinding: Unwinding | undefined;
  /** Set while the last commit was refused, and once a stream was stopped. It takes the place of a return. */
  refusal: Exit | undefined;
  /** The error of a step whose outcome is unknown. It counts even if the work catches it. */
  unknownStep: Error | undefined;
  /** The calls of steps and commits that are in progress. */
  readonly #calls = new Set<Promise<unknown>>();
  /** The steps that have not reported yet. */
  readonly #steps = new Set<Delivery>();
  readonly #aborted = new AbortController();
  readonly workSignal = new WorkSignal(this.#aborted.signal);
  #phase: "starting" | "working" | "reporting" = "starting";
  /** What the work of this step's job threw while the step was running. */
  #parentExit: Exit | undefined;
  #reported: Promise<void> = Promise.resolve();
  #isQuiet = false;
  /** Whose `commit` has passed the point of no return in this attempt. */
  #committedBy: "work" | "step" | undefined;
  #mayBeCutShort = false;

  constructor(target: Target) {
    const { requests, conversation, id, options, parent } = target;
    this.target = target;
    this.stepOwners = parent?.stepOwners ?? new Map();
    this.attempt = new Attempt(requests, conversation, id, options, parent?.attempt, (reason) => this.#onStop(reason));
    this.output = new Output(this.attempt, Math.max(requests.link.retryMillis, graceMillis), options);
  }

  get signal(): AbortSignal {
    return this.#aborted.signal;
  }

  noteCommit(): void {
    this.#committedBy = "work";
    for (const outer of this.#outer()) outer.#committedBy ??= "step";
  }

  async run(work: () => unknown): Promise<Verdict> {
    const { options, parent } = this.target;
    const { signal } = options;
    const shutDown = (): void => this.#aborted.abort(signal && reasonOf(signal));
    const siblings = parent && parent.#steps;
    siblings?.add(this);
    signal?.addEventListener("abort", shutDown);
    try {
      if (!(await this.#awaitStart())) return { kind: "held", error: reasonOf(this.signal) };
      const { dismissal, run } = this.attempt;
      // The step of a job that is no longer reported goes on, as its job does.
      const isJobUnreported = parent?.attempt.dismissal?.kind === "unreported" || this.attempt.isDeleted;
      const continuesUnreported = dismissal?.kind === "unreported" && isJobUnreported;
      if (dismissal && !continuesUnreported) {
        return this.#logged(verdictOf(dismissal, run));
      }
      const conclusion = await this.#decide(await this.#work(work));
      await this.#report(conclusion);
      const verdict = revise(conclusion, this.attempt);
      return this.attempt.number === 0 || this.attempt.isDeleted ? this.#logged(verdict) : verdict;
    } finally {
      signal?.removeEventListener("abort", shutDown);
      void this.#reported.then(() => siblings?.delete(this));
    }
  }

  /** Throws if the work must not go on. `ignoresCancel` is for a step that cannot be cancelled. */
  check(ignoresCancel = false): void {
    const { cancel } = this.attempt;
    if (this.#phase === "reporting") throw new ClosedError("the job's work has ended: await every call of the job");
    if (ignoresCancel && cancel && !this.attempt.dismissal) return;
    if (cancel) this.unwinding ??= { kind: "cancelled", error: cancel };
    if (this.unwinding) throw this.unwinding.error;
    throwIfAborted(this.signal);
  }

  /** Like `check`, for work that the stop may have cut short. It has not finished, even if it catches the error. */
  checkFinished(): void {
    try {
      this.check();
    } catch (error) {
      this.refusal = { kind: "threw", error };
      throw error;
    }
  }

  /** Makes the report wait for a call, even if the work does not. */
  track<T>(call: Promise<T>): Promise<T> {
    this.#calls.add(call);
    return call.finally(() => this.#calls.delete(call));
  }

  /**
   * Waits for a request whose reply the work needs, for at most the retry window. `request` must give up at its signal.
   */
  async need<T>(request: (signal: AbortSignal) => Promise<T>, interrupt?: AbortSignal): Promise<T> {
    const { requests } = this.target;
    const abandoned = new AbortController();
    try {
      return await requests.unlessDown(
        unlessAborted(request(abandoned.signal), interrupt),
        requests.link.retryMillis,
        Date.now(),
      );
    } finally {
      abandoned.abort();
    }
  }

  /** Returns false if a delivery that has waited is stopped before the server's reply. */
  async #awaitStart(): Promise<boolean> {
    const { requests, hasWaited } = this.target;
    const { started } = this.attempt;
    if (!hasWaited) {
      return requests.unlessDown(started, graceMillis).then(
        () => true,
        () => true,
      );
    }
    await requests.unlessDown(unlessAborted(started, this.signal), Infinity).catch(() => {});
    if (this.attempt.number !== 0 || this.attempt.dismissal) return true;
    this.#drop();
    return false;
  }

  /** Logs a skip. */
  #logged(verdict: Verdict): Verdict {
    if (verdict.kind === "stored") this.attempt.warn("it is skipped, because it is already completed");
    if (verdict.kind === "cancelled") {
      this.attempt.warn(`it is skipped, because it was ${this.attempt.isDeleted ? "deleted" : "cancelled"}`);
    }
    return verdict;
  }

  async #work(work: () => unknown): Promise<Exit> {
    let exit: Exit;
    this.#phase = "working";
    try {
      this.check();
      exit = { kind: "returned", result: await work() };
      this.#mayBeCutShort = this.#hasUsedAbortedSignal();
    } catch (error) {
      exit = this.#parentExit ?? { kind: "threw", error };
      if (!this.unwinding && !this.attempt.cancel) this.#stopSteps(error, exit);
    }
    while (this.#calls.size > 0) await Promise.allSettled(this.#calls);
    this.#phase = "reporting";
    this.output.close();
    return exit.kind === "returned" ? (this.refusal ?? exit) : exit;
  }

  /** A step's work can use the signals of the work around it too. */
  #hasUsedAbortedSignal(): boolean {
    const outer = this.#outer();
    if (this.#committedBy || outer.some((one) => one.#committedBy === "work")) return false;
    const ignoresCancel = this.target.options.cancelable === false && !this.signal.aborted;
    return !ignoresCancel && [this, ...outer].some((one) => one.workSignal.mayHaveCutShort);
  }

  /** The steps and the job that this step is inside. */
  #outer(): Delivery[] {
    const { parent } = this.target;
    return parent ? [parent, ...parent.#outer()] : [];
  }

  async #decide(exit: Exit): Promise<Conclusion> {
    const { options, parent } = this.target;
    const retry =
      exit.kind === "threw" && exit.error !== this.unwinding?.error ? await this.#retryOf(exit.error) : undefined;
    return decide({
      exit,
      retry,
      unwinding: this.unwinding,
      cancel: this.attempt.cancel,
      mayBeCutShort: this.#mayBeCutShort,
      unknownStep: this.unknownStep,
      canPostpone: options.queue?.postpone !== undefined,
      isShutdown: isShutdown(options.signal),
      isOrphan: parent?.attempt.dismissal !== undefined,
      errorFields: (thrown, defaultForUsers = hiddenJobError) => {
        const { error, internalError } = failureOf(thrown, this.target, options.onError, defaultForUsers);
        return errorFieldsOf(error, internalError);
      },
    });
  }

  async #retryOf(error: unknown): Promise<Retry | undefined> {
    const { queue } = this.target.options;
    try {
      return queue && ((typeof queue.retry === "function" ? await queue.retry(error) : queue.retry) || false);
    } catch (failure) {
      this.attempt.warn("the queue did not say whether a retry follows", failure);
      return false; // a retry can still restart the failed run
    }
  }

  async #report({ route, body }: Conclusion): Promise<void> {
    const { requests, parent } = this.target;
    const flush = async (): Promise<void> =>
      void (await Promise.all([this.output.flush(), ...[...this.#steps].map((step) => step.#reported)]));
    const fields = {
      ...body,
      ...storedFormOf(body.result, resultOwnerOf(this.target)),
      ...(parent && route === "release" && { with_parent: true }),
    };
    this.#reported = report(this.attempt, route, fields, flush, parent !== undefined).then(flush);
    try {
      // A step leaves the longer wait to its job, so that an outage does not hold up the work.
      await requests.unlessDown(
        this.#reported,
        parent ? Math.min(graceMillis, requests.link.retryMillis) : requests.link.retryMillis,
      );
    } catch {
      this.attempt.detach();
      if (route === "release" && this.attempt.number === 0) this.#drop();
      else if (!parent) this.#reportInBackground();
    }
  }

  #reportInBackground(): void {
    const { requests } = this.target;
    const length = [this, ...this.#steps].reduce((sum, { output }) => sum + output.length, 0);
    requests.inBackground = true;
    void requests.link.keep(this.#reported, length, () => {
      this.attempt.warn("its outcome is not reported, because the server has been unreachable for too long");
      this.#drop();
    });
  }

  #drop(): void {
    this.#isQuiet = true;
    this.attempt.dismiss("unreported", new ClosedError("the server is unreachable"));
    for (const step of this.#steps) step.#drop();
  }

  #onStop(reason: unknown): void {
    const { dismissal } = this.attempt;
    if (dismissal?.kind === "unreported") {
      if (this.#phase !== "starting" && !this.#isQuiet) this.attempt.warn("it is no longer reported", reason);
      this.#isQuiet = true;
    } else if (this.#phase !== "reporting") {
      this.#aborted.abort(reason);
      if (dismissal) this.#stopSteps(reason);
      else this.#cancelInnerSteps();
    }
  }

  /** The server passes a job's cancel on. It does not know that a step is inside another. */
  #cancelInnerSteps(): void {
    for (const { attempt, target } of this.#steps) {
      if (target.options.parent !== this.target.id && target.options.cancelable !== false) attempt.noteCancel();
    }
  }

  #stopSteps(reason: unknown, exit?: Exit): void {
    for (const step of this.#steps) {
      if (step.#phase === "reporting") continue;
      step.#parentExit = exit;
      step.#aborted.abort(reason);
      step.#stopSteps(reason, exit);
    }
  }
}
