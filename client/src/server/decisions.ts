// Whether the decisions in a request may reach the agent.
//
// A request comes from a browser, and does not say who sent it. So in a chat with `controllers`, only a
// controller's stored answer approves. Whatever has happened to that record, its absence approves nothing.

import { entryOf, type Question } from "../runs/run.ts";
import { approvalIdsOf, isAnswer, isCurrent } from "../turns/turn.ts";
import type { ToolCall } from "./approvals.ts";
import { digestOf } from "./digest.ts";
import type { RunOptions } from "./run.ts";
import type { StoredRun } from "./stored.ts";

/** What a request says that the user answered. */
export interface Decision {
  readonly id: string;
  readonly value: unknown;
  /** The answer in a chat with `controllers`, if `value` does not determine what the agent gets. */
  readonly exactValue?: unknown;
  /** The agent would get the word "yes" as its payload. */
  readonly isPlainYes?: boolean;
  /** What the agent would run. */
  readonly call?: ToolCall;
}

export interface Claims extends Pick<RunOptions, "controllers"> {
  readonly decisions?: readonly Decision[] | undefined;
  /** The request has something besides `decisions` that an agent could take for an approval. */
  readonly hasStrayApproval?: boolean | undefined;
}

/** The newest turn and the newest approval run before the request's own turn. */
export interface Records {
  readonly turn: StoredRun | undefined;
  readonly asked: StoredRun | undefined;
}

export const hasClaims = ({ decisions = [], hasStrayApproval = false }: Claims): boolean =>
  decisions.length > 0 || hasStrayApproval;

export const isControlled = ({ controllers }: Claims, { asked }: Records): boolean =>
  Boolean(controllers) || asked?.metadata.controlled === true;

export const currentApprovals = ({ turn, asked }: Records): StoredRun | undefined =>
  asked && isCurrent(asked, turn) ? asked : undefined;

const lacksPayload = ({ isPlainYes = false }: Decision, question: Question | undefined): boolean =>
  isPlainYes && question?.metadata.needs_payload === true;

/**
 * Whether a stored "yes" cannot be given to the agent.
 * Its question must then be asked again, because only the first answer counts.
 */
export const hasUnusableAnswer = ({ decisions = [] }: Claims, { questions }: StoredRun): boolean =>
  decisions.some(
    (decision) =>
      lacksPayload(decision, entryOf(questions, decision.id)) &&
      entryOf(questions, decision.id)?.answer?.value === "yes",
  );

export async function areValid(claims: Claims, records: Records): Promise<boolean> {
  if (claims.hasStrayApproval && isControlled(claims, records)) return false;
  for (const decision of claims.decisions ?? []) if (!(await isValid(decision, claims, records))) return false;
  return true;
}

async function isValid(decision: Decision, claims: Claims, records: Records): Promise<boolean> {
  const { id, value, exactValue = value } = decision;
  const approvals = currentApprovals(records);
  const needsAnswer = isControlled(claims, records);
  const isDenial = (needsAnswer ? exactValue : value) === "no";
  // A restore fails the run, and its answers may have been acted on since the backup.
  const question = approvals?.state === "failed" ? undefined : approvals && entryOf(approvals.questions, id);
  if (approvals === undefined || question === undefined) {
    const mayBeOpen = records.turn
      ? approvalIdsOf(records.turn.result).includes(id)
      : approvals === undefined || entryOf(approvals.questions, id) !== undefined;
    return mayBeOpen && (isDenial || !needsAnswer);
  }
  if (approvals.cancelRequested || lacksPayload(decision, question)) return false;
  // A page decides without answering if it does not use this library, or its grant does not cover runs.
  if (question.answer === undefined) return question.state === "open" ? !needsAnswer : isDenial;
  if (!isAnswer(question, question.metadata.controllers_digest === undefined ? value : exactValue)) return false;
  if (!needsAnswer || isDenial) return true;
  const isByController =
    approvals.metadata.controlled === true || claims.controllers?.map(String).includes(question.answer.user) === true;
  return isByController && isAbout(question, decision);
}

/** An answer counts only for the call that the user saw. Questions of other writers may say less about it. */
async function isAbout({ metadata }: Question, { call }: Decision): Promise<boolean> {
  if (call === undefined) return true;
  return metadata.call_digest === undefined
    ? (metadata.tool_call ?? call.id) === call.id
    : metadata.call_digest === (await digestOf(call));
}
