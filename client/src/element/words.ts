// What the element says about a run and its questions. Pure.

import { causeIn, stopSuffix } from "../runs/early-stop.ts";
import {
  entryOf,
  hasEnded,
  type Question,
  type Run,
  type RunSummary,
  shownAttempt,
  type StepCounts,
} from "../runs/run.ts";
import { fieldsOf, isObject } from "../status.ts";
import { fill, type Labels } from "./labels.ts";

export type ShownState = keyof StepCounts | "cancelling";

/** A queued parent is at work while one of its steps is. */
export function shownStateOf({ state, queued, children, cancelRequested }: RunSummary): ShownState {
  if (hasEnded(state)) return state === "timed_out" ? "timedOut" : state;
  if (cancelRequested) return "cancelling";
  if (state !== "running" || !queued || children?.running) return state as ShownState;
  return children?.waiting ? "waiting" : "queued";
}

/** Whether a worker may have put it back in the queue. A list does not say whether that was for an error. */
export const mayAwaitRetry = (run: RunSummary): boolean => shownStateOf(run) === "queued" && run.rev > 1;

/** Only a followed run has its error. */
export const awaitsRetry = (run: RunSummary & Partial<Run>): boolean =>
  shownStateOf(run) === "queued" && run.error !== undefined;

/** After a restore, the numbers jump to 1,000 and no longer count tries. */
export function triesOf(run: RunSummary, labels: Labels): string {
  const attempt = shownAttempt(run);
  if (attempt === 1) return "";
  if (run.job) return fill(labels.retries, { attempt, retries: attempt - 1 });
  return attempt < 1_000 ? fill(labels.attempt, { attempt }) : "";
}

/** At most one decimal, or two digits of a number below 1. */
export const rounded = (count: number): number => Number(count < 1 ? count.toPrecision(2) : count.toFixed(1));

export const titleOf = ({ title, id }: RunSummary): string => title.trim() || id;

/** An upper-case first letter and a full stop. */
export const sentence = (text: string): string =>
  text
    .trim()
    .replace(/^./, (first) => first.toUpperCase())
    .replace(/(?<![.!?…])$/, ".");

/** Cuts a text to `limit` UTF-16 units, with an ellipsis, and never inside a character. */
export const shorten = (text: string, limit: number): string =>
  text.length <= limit ? text : `${text.slice(0, limit - 1).replace(/[\uD800-\uDBFF]$/, "")}…`;

export const plain = (value: unknown): string => (typeof value === "string" ? value : (JSON.stringify(value) ?? ""));

export function errorOf({ error }: { readonly error?: unknown }, labels: Labels): string {
  if (error === undefined) return "";
  const { message } = fieldsOf(error);
  return fill(labels.error, { error: typeof message === "string" ? message : plain(error) });
}

/** A line for each attempt that a retry has followed. */
export const failuresOf = ({ failedAttempts = [] }: Run, labels: Labels): string =>
  failedAttempts
    .map((failure) => {
      const error = failure.state === "timed_out" ? labels.silent : errorOf(failure, labels);
      return fill(labels.failedAttempt, { attempt: failure.number, error });
    })
    .join("\n");

/** Without the parts that only say why an answer has stopped. */
export const textsOf = ({ parts }: Run): [string, string][] =>
  Object.entries(parts).filter(([name]) => !name.endsWith(stopSuffix));

/** A line for each answer that has stopped early. It names the part if the run has several. */
export function stopsOf(run: Run, labels: Labels): string {
  const byCause = {
    length: labels.stoppedAtLength,
    refusal: labels.stoppedByRefusal,
    filter: labels.stoppedByFilter,
    steps: labels.stoppedAtSteps,
  };
  return Object.entries(run.parts)
    .filter(([name, text]) => name.endsWith(stopSuffix) && text)
    .map(([name, text]) => {
      const prefix = textsOf(run).length > 1 ? `${name.slice(0, -stopSuffix.length)}: ` : "";
      return prefix + (entryOf(byCause, causeIn(text)) ?? labels.stoppedEarly);
    })
    .join("\n");
}

const pairsOf = (fields: object): string =>
  Object.entries(fields)
    .map(([name, value]) => `${name}: ${plain(value)}`)
    .join(", ");

/** Without JSON's punctuation, as far as that stays clear. A list has a line for each item. */
const readable = (value: unknown): string =>
  [value]
    .flat()
    .map((item) => (isObject(item) ? pairsOf(item) : plain(item)))
    .join("\n") || plain(value);

/**
 * The names and values that the worker or the page has chosen for display.
 * They are never cut, because the user approves them.
 */
export function detailsOf({ metadata }: Question, chosen: readonly string[]): (readonly [string, string])[] {
  const fields = [
    ...Object.entries(fieldsOf(metadata.statuswire_details)),
    ...chosen.filter((name) => Object.hasOwn(metadata, name)).map((name) => [name, metadata[name]] as const),
  ];
  return fields.map(([name, value]) => [name, readable(value)]);
}

/** `statuswire exec` reports `exit_code` and `output_incomplete`, and its error often has the code too. */
function resultOf({ result, error }: Run, labels: Labels, hasLink: boolean): (string | false)[] {
  const { exit_code: code, output_incomplete: isIncomplete } = fieldsOf(result);
  const known = [
    hasLink && "link",
    typeof code === "number" && "exit_code",
    isIncomplete === true && "output_incomplete",
    error !== undefined && "outcome_unknown", // the error says it
  ];
  const { url } = fieldsOf(fieldsOf(result).link);
  const address = typeof url === "string" && { link: url }; // without a button, only its address is shown
  const fields = Object.entries({ ...fieldsOf(result), ...address });
  const rest = isObject(result)
    ? pairsOf(Object.fromEntries(fields.filter(([name]) => !known.includes(name))))
    : plain(result);
  return [
    typeof code === "number" && code !== 0 && error !== `exit code ${code}` && fill(labels.exitCode, { code }),
    isIncomplete === true && labels.outputIncomplete,
    rest && fill(labels.result, { result: shorten(rest, 500) }),
  ];
}

export function outcomeOf(run: Run, labels: Labels, nameOf: (user: string) => string, hasLink: boolean): string {
  const { state, cancelledBy, noReturnAttempt } = run;
  if (!hasEnded(state)) return "";
  return [
    state === "cancelled" && cancelledBy && fill(labels.cancelledBy, { user: nameOf(cancelledBy) }),
    state === "timed_out" && labels.silent,
    state !== "completed" && noReturnAttempt !== undefined && labels.mayHaveCommitted,
    ...resultOf(run, labels, hasLink),
  ]
    .filter(Boolean)
    .join(" ");
}

/** Who has answered, or who may. */
export function noteOf(
  { state, answer, approvers, canAnswer }: Question,
  labels: Labels,
  nameOf: (user: string) => string,
): string {
  if (answer) return fill(labels.answered, { user: nameOf(answer.user), answer: plain(answer.value) });
  if (state !== "open") return state === "expired" ? labels.expired : labels.closed;
  const who =
    approvers &&
    (approvers.length > 0 ? fill(labels.approvers, { users: approvers.map(nameOf).join(", ") }) : labels.noApprovers);
  return canAnswer ? (who ?? "") : `${labels.unanswered} ${who ?? labels.notAllowed}`;
}

/** For example "2 Completed · 1 Running". */
export const countsOf = (counts: StepCounts, labels: Labels): string =>
  (["completed", "running", "waiting", "queued", "failed", "timedOut", "cancelled"] as const)
    .filter((state) => counts[state] > 0)
    .map((state) => fill(labels.stepCount, { count: counts[state], state: labels[state] }))
    .join(" · ");
