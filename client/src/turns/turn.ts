// What pages and back ends agree on about a chat, whatever its event format: docs/reference/chat-format.md.
//
// A turn is a run with the label `chat`, so a conversation has one open turn at most. A turn
// that ends by asking for approvals leaves a second run, without a worker, that holds the questions.

import { RequestError, UnavailableError } from "../errors.ts";
import { randomId } from "../id.ts";
import { entryOf, type Question, type Run, type RunSummary } from "../runs/run.ts";
import { fieldsOf } from "../status.ts";
import { readRecord } from "./records.ts";

export const turnLabel = "chat";
export const approvalLabel = "chat-approval";
/** What the agent produced. */
export const chatPart = "chat";
/** What the user sent. */
export const inputPart = "input";

/** The beginning of the answer as plain text, which the latest feed can show. */
export const previewPart = "preview";

export const newRunId = (): string => `chat-${randomId()}`;

/** Whether a page chose this id, so that it is the answer to one particular request. */
export const isRequested = (id: string): boolean => /^chat-[0-9a-f]{32}$/.test(id);

export const newApprovalRunId = (): string => `approval-${randomId()}`;

/** Pages that know no `after` give a continuation this id, so that all of them ask for the same run. */
export const continuationIdOf = (approvalRun: string): string => approvalRun.replace(/^approval-/, "chat-");

/** Whether a page has derived this id from the approval run. The last four digits count its tries. */
export const isContinuationOf = (id: string, approvalRun: string): boolean =>
  id.slice(0, -4) === continuationIdOf(approvalRun).slice(0, -4);

const unansweredPrefix = "chat-dec1ded0";

/**
 * The id for a request with decisions that the page could not store.
 * A back end of release 0.9 that has `controllers` but no `messages` refuses it.
 */
export const newUnansweredId = (): string => unansweredPrefix + newRunId().slice(unansweredPrefix.length);

/** Undefined if the turn has none, or none yet. */
export const inputOf = ({ parts }: Pick<Run, "parts">): Record<string, unknown> | undefined =>
  readRecord(entryOf(parts, inputPart));

/** The id of the run that holds the approvals which a turn asked for. */
export function approvalRunOf({ result }: Pick<Run, "result">): string | undefined {
  const id = fieldsOf(result).approval_run;
  return typeof id === "string" ? id : undefined;
}

/** The ids in the field `approvals` of a turn's result, or of an approval run's metadata. */
export function approvalIdsOf(holder: unknown): readonly unknown[] {
  const { approvals } = fieldsOf(holder);
  return Array.isArray(approvals) ? approvals : [];
}

/** Whether a question has this answer. A stored "yes" also stands for the payload that the question gives for it. */
export const isAnswer = ({ answer, metadata }: Question, value: unknown): boolean =>
  answer !== undefined &&
  [answer.value, ...(answer.value === "yes" && metadata.yes !== undefined ? [metadata.yes] : [])].some(
    (one) => JSON.stringify(one) === JSON.stringify(value),
  );

type Started = Pick<RunSummary, "id" | "attempt" | "startedAt" | "metadata">;

/** Whether neither a later turn nor a later attempt has superseded an approval run. */
export const isCurrent = ({ metadata, startedAt }: Started, newest: Started | undefined): boolean =>
  newest === undefined ||
  (metadata.turn === newest.id ? metadata.attempt === newest.attempt : startedAt > newest.startedAt);

/**
 * Whether a turn's worker died before it stored the input, and so before it called the agent.
 * Such a turn has acted on no decision, and supersedes no approval run.
 */
export const neverBegan = ({ state, cancelRequested, attempt, parts }: Omit<Run, "canControl">): boolean =>
  state === "timed_out" && !cancelRequested && attempt === 1 && Object.keys(parts).length === 0;

const refusals = {
  turn_in_progress: "Another answer is in progress in this chat. Wait for it or stop it, then send again.",
  turn_outdated: "The chat has moved on since this was sent. Check the latest messages, then send again.",
} as const;

export type TurnRefusal = keyof typeof refusals;

/** Its message is meant for users. */
export const refusalOf = (code: TurnRefusal): RequestError => new RequestError("refused", refusals[code], { code });

/** For a page that may have missed turns, and cannot load the saved messages again. */
export const mustReload = (): RequestError =>
  new RequestError("refused", "This chat may have newer messages. Reload the page, then send again.", {
    code: "turn_outdated",
  });

/** For a page that cannot send a stored decision by itself. */
export const decisionIsPending = (): RequestError =>
  new RequestError("refused", "A decision in this chat has not been carried out yet. Retry it or stop it first.", {
    code: "turn_in_progress",
  });

const isRefusalCode = (code: unknown): code is TurnRefusal => typeof code === "string" && Object.hasOwn(refusals, code);

/** Whether a turn was refused because another one came first. */
export const isTurnRefusal = (error: unknown): error is RequestError & { readonly code: TurnRefusal } =>
  isRefusalCode(fieldsOf(error).code);

/**
 * Why a turn has failed or timed out. A stopped turn times out if its worker is gone, which is no error to its users.
 */
export function errorOf({ state, error, metadata, cancelRequested }: Run): Error | undefined {
  if (state === "timed_out" && !cancelRequested) {
    return new UnavailableError("timeout", "the run timed out: its worker has stopped responding");
  }
  if (state !== "failed") return undefined;
  if (isRefusalCode(metadata.refused)) return refusalOf(metadata.refused);
  return new Error(typeof error === "string" ? error : (JSON.stringify(error) ?? "the run failed"));
}
