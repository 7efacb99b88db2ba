// The job call and its steps: docs/reference/job-call.md.

import { bad, check, checkCategories, checkSignal } from "../../checks.ts";
import { pause, reasonOf } from "../../deferred.ts";
import { checkId } from "../../runs/ids.ts";
import { runPath } from "../api.ts";
import { checkBufferOptions } from "../outbox.ts";
import { readStoredRun } from "../stored.ts";
import { warn } from "../warn.ts";
import { heldMillisOf } from "./attempt.ts";
import { isShutdown, outcomeOf, type Verdict } from "./decide.ts";
import { Delivery, resultOwnerOf, type Target } from "./delivery.ts";
import { Guards } from "./guards.ts";
import type { Link } from "./link.ts";
import { graceMillis, Requests } from "./requests.ts";
import { restoredResultOf } from "./result.ts";
import { writeStream } from "./stream.ts";
import type { Job, JobOptions, JobQueue, ResultCodec, StepOptions, Work } from "./types.ts";
import { lookAt, minLookMillis } from "./waiting.ts";

const replacedMillis = 5_000;
/** Gives a worker that shuts down the time to stop fetching jobs. */
const interruptedMillis = 1_000;

export async function runJob<T>(
  link: Link,
  conversation: string | number,
  id: string | number,
  work: Work<T>,
  options: JobOptions,
): Promise<T | undefined> {
  const { queue, onOutcome } = options;
  const path = runPath(conversation, id);
  checkOptions(options);
  const requests = new Requests(link, queue?.enqueuedAt?.getTime());
  const hasWaited = queue?.successors?.wasPostponed;
  const look = hasWaited ? await lookAt(requests.api, path) : undefined;
  if (look?.isWaiting) onOutcome?.("waiting");
  if (look) throw await postponeLook(queue, look.againInMillis);

  const target = {
    requests,
    conversation: `${conversation}`,
    id: checkId("run", id),
    options,
    hasWaited,
  };
  const verdict = await deliver(target, work);
  const outcome = outcomeOf(verdict);
  if (outcome) onOutcome?.(outcome);
  if (verdict.kind === "returned") return verdict.result as T;
  if (verdict.kind === "stored") return restoredResultOf(verdict.run, resultOwnerOf(target)) as T;
  if (verdict.kind === "unknown") return giveUp(target, verdict.error as Error);
  if (outcome && !queue?.successors) return undefined;
  throw (await tellQueue(queue, verdict.kind, verdict.error)) ?? verdict.error;
}

/** Any other error would make a queue repeat the work, so the call returns unless the queue has an error for this. */
async function giveUp(target: Target, error: Error): Promise<undefined> {
  const { queue } = target.options;
  warn(target, "it has failed", error);
  const final = await (queue?.giveUp ? queue.giveUp(error) : queue?.successors?.drop());
  if (final) throw final;
  return undefined;
}

function checkOptions({ queue, signal, onOutcome }: JobOptions): void {
  checkSignal(signal);
  check("queue", queue, queue?.retry !== undefined, "an adapter, such as bullmq(job, token) or { retry: true }");
  check("enqueuedAt", queue?.enqueuedAt, Number.isFinite(queue?.enqueuedAt?.getTime?.()), "a Date");
  check("onOutcome", onOutcome, typeof onOutcome === "function", "a function");
  if (queue?.successors && !queue.postpone) bad("an adapter with successors needs postpone, to keep them waiting");
}

const postponeLook = (queue: JobQueue | undefined, millis: number): Error | Promise<Error> | undefined =>
  queue?.successors?.postponeLook ? queue.successors.postponeLook(millis) : queue?.postpone?.(millis);

/** Returns the queue's own error for a job that has not finished, if it has one. */
async function tellQueue(
  queue: JobQueue | undefined,
  kind: Verdict["kind"],
  error: unknown,
): Promise<Error | undefined> {
  switch (kind) {
    case "cancelled":
      return queue?.successors?.drop();
    case "waiting":
      return postponeLook(queue, minLookMillis);
    case "held":
      return queue?.postpone?.(heldMillisOf(error));
    case "replaced":
      return queue?.postpone?.(replacedMillis);
    case "interrupted":
      return queue?.postpone?.(interruptedMillis);
    default:
      return undefined;
  }
}

async function runStep<T>(
  parent: Delivery,
  name: string | number,
  work: Work<T>,
  given: StepOptions & ResultCodec<T>,
): Promise<T> {
  const { encode, decode, ...settings } = given;
  checkWork(work);
  check("decode", decode, typeof decode === "function", "a function");
  check("encode", encode, typeof encode === "function" && decode !== undefined, "a function, together with decode");
  const { requests, conversation } = parent.target;
  const id = reserveStep(parent, name);
  const target = { requests, conversation, id, options: stepOptionsOf(parent, name, settings), parent, decode };
  let result: T | undefined;
  const verdict = await deliver(target, async (step) => {
    result = await work(step);
    return encode ? encode(result) : result;
  });
  if (verdict.kind === "returned") return result as T;
  if (verdict.kind === "stored") return restoredResultOf(verdict.run, resultOwnerOf(target)) as T;
  parent.stepIds.delete(id); // the work may retry it
  if (verdict.kind === "cancelled" || verdict.kind === "waiting") parent.unwinding ??= verdict;
  if (verdict.kind === "unknown") parent.unknownStep ??= verdict.error as Error;
  throw verdict.error;
}

/** Returns the step's id. Throws if another step has it, because this one would be skipped. */
function reserveStep({ target, stepIds, stepOwners }: Delivery, name: string | number): string {
  const id = checkId("run", `${target.id}.${checkId("step", name)}`);
  const owner = stepOwners.get(id) ?? target.id;
  if (stepIds.has(id) || owner !== target.id) {
    bad(`the job already has a step ${JSON.stringify(name)}: give each step its own name`);
  }
  stepIds.add(id);
  stepOwners.set(id, owner);
  return id;
}

function stepOptionsOf({ target, attempt }: Delivery, name: string | number, given: StepOptions): JobOptions {
  const { queue, signal, category, cancelable, onError } = target.options;
  const job = target.options.parent ?? (attempt.run.parent as string | undefined); // the server has one level of steps
  const isInUncancelableStep = job !== undefined && cancelable === false;
  return {
    ...(isInUncancelableStep && { cancelable }),
    ...given,
    title: given.title ?? `${name}`,
    category: given.category ?? category,
    onError: given.onError ?? onError,
    parent: job ?? target.id,
    queue,
    signal,
  };
}

function checkWork(work: unknown): void {
  if (typeof work !== "function") bad("the work must be a function");
}

/** Does the work. If another worker holds the run and the queue cannot take the job back, it waits in place. */
async function deliver(target: Target, work: Work<unknown>): Promise<Verdict> {
  const { options, parent } = target;
  const { signal = new AbortController().signal, category } = options;
  checkWork(work);
  checkBufferOptions(options);
  checkCategories(category === undefined ? [] : [category]);
  for (let count = 0; ; count++) {
    parent?.check(options.cancelable === false);
    if (signal.aborted) return { kind: isShutdown(signal) ? "interrupted" : "threw", error: reasonOf(signal) };
    const delivery = new Delivery({ ...target, hasWaited: target.hasWaited || count > 0 });
    const verdict = await delivery.run(() => work(jobOf(delivery)));
    if (verdict.kind !== "held" || (!parent && options.queue?.postpone)) return verdict;
    if (count === 0) delivery.attempt.warn("waiting, because another worker holds it");
    await pause(heldMillisOf(verdict.error), parent && options.cancelable !== false ? parent.signal : signal);
  }
}

function jobOf(delivery: Delivery): Job {
  const { attempt, output } = delivery;
  const guards = new Guards(delivery);
  const get: Job["get"] = async ({ parts = true } = {}) => {
    const path = parts ? attempt.path : `${attempt.path}?parts=false`;
    const run = await delivery.need((signal) =>
      attempt.write((api) => api.call("GET", path), { prepare: () => output.flush(), signal }),
    );
    if (run.cancel_requested === true) attempt.noteCancel();
    return readStoredRun(run);
  };
  return {
    id: attempt.id,
    conversation: attempt.conversation,
    get attempt() {
      return attempt.number || 1;
    },
    get retries() {
      return Number(attempt.run.retries ?? 0);
    },
    get signal() {
      return delivery.workSignal.read();
    },
    part: (name) => ({ write: (text) => output.write(name, text ?? "") }),
    stream: (source, options = {}) => delivery.track(writeStream(delivery, get, source, options)),
    flush: () => delivery.target.requests.unlessDown(output.flush(), graceMillis).catch(() => {}),
    replace: (name, text) => output.write(name, text, true),
    log: (line) => output.log(line),
    progress: (text, done, total) => output.progress(text, done, total),
    publish: (status) => output.publish(status),
    get,
    ask: (text, options = {}) => guards.ask(text, options, false),
    askAndRelease: (text, options = {}) => guards.ask(text, options, true),
    commit: (action) => delivery.track(guards.commit(action)),
    step: (name, work, options = {}) => delivery.track(runStep(delivery, name, work, options)),
  };
}
