// The job call and its steps: docs/reference/job-call.md.

import { bad, check, checkCategories, checkSignal } from "../../checks.ts";
import { pause, reasonOf } from "../../deferred.ts";
import { checkId } from "../../runs/ids.ts";
import { conversationPath } from "../api.ts";
import { checkBufferOptions } from "../outbox.ts";
import { readStoredRun } from "../stored.ts";
import { heldMillisOf } from "./attempt.ts";
import type { Verdict } from "./decide.ts";
import { Delivery, type Target } from "./delivery.ts";
import { Guards } from "./guards.ts";
import type { Link } from "./link.ts";
import { isOmitted } from "./report.ts";
import { Requests } from "./requests.ts";
import type { Job, JobOptions, StepOptions, Work } from "./types.ts";

const replacedMillis = 5_000;
/** Gives a worker that shuts down the time to stop fetching jobs. */
const interruptedMillis = 1_000;

export async function runJob<T>(link: Link, conversation: string | number, id: string | number, work: Work<T>, options: JobOptions): Promise<T | undefined> {
  const { queue, signal } = options;
  conversationPath(conversation); // checks the id
  checkSignal(signal);
  check("queue", queue, queue?.retry !== undefined, "an adapter, such as bullmq(job, token) or { retry: true }");
  const verdict = await deliver({ requests: new Requests(link), conversation: `${conversation}`, id: checkId("run", id), options }, work);
  if ("result" in verdict) return verdict.result as T;
  const { kind, error } = verdict;
  if (kind === "cancelled" || kind === "waiting") return undefined;
  if (kind === "threw" || !queue?.postpone) throw error;
  throw (await queue.postpone(kind === "held" ? heldMillisOf(error) : kind === "replaced" ? replacedMillis : interruptedMillis)) ?? error;
}

async function runStep<T>(parent: Delivery, name: string | number, work: Work<T>, given: StepOptions): Promise<T> {
  const { target } = parent;
  const { queue, signal, category } = target.options;
  const id = checkId("run", `${target.id}.${checkId("step", name)}`);
  const options = { ...given, title: given.title ?? `${name}`, category: given.category ?? category, parent: target.id, queue, signal };
  if (parent.stepIds.has(id)) bad(`the job already has a step ${JSON.stringify(name)}: give each step its own name`);
  parent.stepIds.add(id);
  const verdict = await deliver({ ...target, id, options, parent }, work);
  if (verdict.kind === "stored" && isOmitted(verdict.result)) bad(`step ${JSON.stringify(id)} is completed, but its result was not stored: return at most 32 KiB of JSON from a step`);
  if ("result" in verdict) return verdict.result as T;
  parent.stepIds.delete(id); // the work may retry it
  if (verdict.kind === "cancelled" || verdict.kind === "waiting") parent.unwinding ??= verdict;
  throw verdict.error;
}

/** Does the work. If another worker holds the run and the queue cannot take the job back, it waits in place. */
async function deliver(target: Target, work: Work<unknown>): Promise<Verdict> {
  const { options, parent } = target;
  const { signal = new AbortController().signal, category } = options;
  if (typeof work !== "function") bad("the work must be a function");
  checkBufferOptions(options);
  checkCategories(category === undefined ? [] : [category]);
  for (let count = 0; ; count++) {
    parent?.check(options.cancelable === false);
    if (signal.aborted) return { kind: "interrupted", error: reasonOf(signal) };
    const delivery = new Delivery(target);
    const verdict = await delivery.run(() => work(jobOf(delivery)));
    if (verdict.kind !== "held" || (!parent && options.queue?.postpone)) return verdict;
    if (count === 0) delivery.attempt.warn("waiting, because another worker holds it");
    await pause(heldMillisOf(verdict.error), parent && options.cancelable !== false ? parent.signal : signal);
  }
}

function jobOf(delivery: Delivery): Job {
  const { attempt, output } = delivery;
  const guards = new Guards(delivery);
  return {
    id: attempt.id,
    conversation: attempt.conversation,
    get attempt() {
      return attempt.number || 1;
    },
    get retries() {
      return Number(attempt.run.retries ?? 0);
    },
    signal: delivery.signal,
    part: (name) => ({ write: (text) => output.write(name, text ?? "") }),
    replace: (name, text) => output.write(name, text, true),
    log: (line) => output.log(line),
    progress: (text, done, total) => output.progress(text, done, total),
    publish: (status) => output.publish(status),
    async get({ parts = true } = {}) {
      const path = parts ? attempt.path : `${attempt.path}?parts=false`;
      const run = await delivery.need((signal) => attempt.write((api) => api.call("GET", path), { prepare: () => output.flush(), signal }));
      if (run.cancel_requested === true) attempt.noteCancel();
      return readStoredRun(run);
    },
    ask: (text, options = {}) => guards.ask(text, options, false),
    askAndRelease: (text, options = {}) => guards.ask(text, options, true),
    commit: (action) => delivery.track(guards.commit(action)),
    step: (name, work, options = {}) => delivery.track(runStep(delivery, name, work, options)),
  };
}
