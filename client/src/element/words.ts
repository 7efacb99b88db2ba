// What the element says about a run and its questions. Pure.

import { hasEnded, type Question, type Run, type RunSummary, type StepCounts } from "../runs/run.ts";
import { fieldsOf } from "../status.ts";
import { fill, type Labels } from "./labels.ts";

export type ShownState = keyof StepCounts | "cancelling";

/** A queued parent is at work while one of its steps is. */
export function shownStateOf({ state, queued, children, cancelRequested }: RunSummary): ShownState {
  if (hasEnded(state)) return state === "timed_out" ? "timedOut" : state;
  if (cancelRequested) return "cancelling";
  if (state !== "running" || !queued || children?.running) return state as ShownState;
  return children?.waiting ? "waiting" : "queued";
}

/** Only a followed run has its error. */
export const awaitsRetry = (run: RunSummary & Partial<Run>): boolean => shownStateOf(run) === "queued" && run.error !== undefined;

/** A job's attempt also grows after a wait. After a restore, the numbers jump to 1,000 and no longer count tries. */
export function triesOf({ job, retries, attempt }: RunSummary, labels: Labels): string {
  if (job) return retries ? fill(labels.retries ?? "", { retries }) : "";
  return attempt > 1 && attempt < 1_000 ? fill(labels.attempt, { attempt }) : "";
}

export const titleOf = ({ title, id }: RunSummary): string => title.trim() || id;

/** An upper-case first letter and a full stop. */
export const sentence = (text: string): string => text.trim().replace(/^./, (first) => first.toUpperCase()).replace(/(?<![.!?…])$/, ".");

/** Cuts a text to `limit` UTF-16 units, with an ellipsis, and never inside a character. */
export const shorten = (text: string, limit: number): string => (text.length <= limit ? text : `${text.slice(0, limit - 1).replace(/[\uD800-\uDBFF]$/, "")}…`);

export const plain = (value: unknown): string => (typeof value === "string" ? value : (JSON.stringify(value) ?? ""));

export function errorOf({ error }: Run, labels: Labels): string {
  const { message } = fieldsOf(error);
  return error === undefined ? "" : fill(labels.error, { error: typeof message === "string" ? message : plain(error) });
}

export function outcomeOf({ state, result, cancelledBy, noReturnAttempt }: Run, labels: Labels): string {
  if (!hasEnded(state)) return "";
  return [
    state === "cancelled" && cancelledBy && fill(labels.cancelledBy, { user: cancelledBy }),
    state === "timed_out" && labels.silent,
    state !== "completed" && noReturnAttempt !== undefined && labels.mayHaveCommitted,
    result !== undefined && fill(labels.result, { result: shorten(plain(result), 500) }),
  ].filter(Boolean).join(" ");
}

/** Who has answered, or who may. */
export function noteOf({ state, answer, approvers, canAnswer }: Question, labels: Labels): string {
  if (answer) return fill(labels.answered, { user: answer.user, answer: plain(answer.value) });
  if (state !== "open") return state === "expired" ? labels.expired : labels.closed;
  const who = approvers && (approvers.length > 0 ? fill(labels.approvers, { users: approvers.join(", ") }) : labels.noApprovers);
  return canAnswer ? (who ?? "") : `${labels.unanswered} ${who ?? labels.notAllowed}`;
}

/** For example "2 Completed · 1 Running". */
export const countsOf = (counts: StepCounts, labels: Labels): string =>
  (["completed", "running", "waiting", "queued", "failed", "timedOut", "cancelled"] as const)
    .filter((state) => counts[state] > 0)
    .map((state) => fill(labels.stepCount, { count: counts[state], state: labels[state] }))
    .join(" · ");
