// Stores a page's approvals as answers before it asks for the continuation, so each counts once.

import type { Client } from "../client.ts";
import { StatuswireError } from "../errors.ts";
import { type Run, type Runs, runsOf, type RunSummary } from "../runs.ts";
import { hasCode } from "../runs/codes.ts";
import { isNotFound } from "../runs/requests.ts";
import { entryOf, hasEnded } from "../runs/run.ts";
import { hasPendingAnswer } from "../turns/decision.ts";
import {
  approvalIdsOf,
  isCurrent,
  turnLabel,
  approvalLabel,
  chatPart,
  continuationIdOf,
  newUnansweredId,
  refusalOf,
} from "../turns/turn.ts";
import { decisionsOf, toolPartsOf } from "./approvals.ts";
import { approvalIdOf } from "./parts.ts";

export interface Continuation {
  /** The same in every page if there are questions. */
  readonly runId: string;
  /** The id of the run that holds the answers, if they are stored. */
  readonly approvals?: string;
}

/** Undefined if the message has no decisions. Rejects if another decision came first, or this user may not decide. */
export async function answerApprovals(
  client: Client,
  chatId: string,
  message: unknown,
): Promise<Continuation | undefined> {
  const decisions = decisionsOf(message);
  if (decisions.length === 0) return undefined;
  const runs = runsOf(client, chatId);
  const asked = await findApprovals(
    runs,
    decisions.map(({ id }) => id),
  );
  if (asked === undefined) return { runId: newUnansweredId() };
  const isAdvisory = asked.metadata.advisory === true;
  if (asked.state === "failed" && asked.canControl && !isAdvisory) return { runId: newUnansweredId() };
  for (const { id, value } of decisions.filter((decision) => hasApproval(asked, decision.id))) {
    try {
      await runs.answer(asked.id, id, value, { attempt: asked.attempt });
    } catch (error) {
      if (
        !hasCode(error, "question_closed") &&
        !hasCode(error, "run_ended") &&
        !(isAdvisory && hasCode(error, "question_not_found"))
      ) {
        throw error;
      }
      const { questions, cancelRequested } = await runs.get(asked.id, { parts: false });
      const answer = entryOf(questions, id)?.answer;
      if (cancelRequested || (answer === undefined ? !isAdvisory : answer.value !== value)) {
        throw refusalOf("turn_outdated");
      }
    }
  }
  const runId = isAdvisory ? await afterFailures(runs, continuationIdOf(asked.id)) : continuationIdOf(asked.id);
  return { runId, approvals: asked.id };
}

/** Whether the answers in this run still wait for their turn. While that cannot be read, they do. */
export async function arePending(client: Client, chatId: string, approvals: string): Promise<boolean> {
  const runs = runsOf(client, chatId);
  try {
    const asked = await runs.get(approvals, { parts: false });
    return !asked.cancelRequested && asked.state !== "failed" && (await stillCounts(runs, asked));
  } catch (error) {
    return error instanceof StatuswireError && error.retryable && client.state !== "closed";
  }
}

/** No other turn supersedes an advisory approval. */
async function stillCounts(runs: Runs, asked: Run): Promise<boolean> {
  if (asked.metadata.advisory === true) return true;
  const [newest] = (await runs.list({ exclusive: turnLabel, limit: 1 })).runs;
  return isCurrent(asked, newest);
}

/** The open approval run, if it has answers that wait for their turn. */
export async function findPending(runs: Runs): Promise<Run | undefined> {
  const [newest] = await listApprovals(runs, 1);
  const approvals = newest && !hasEnded(newest.state) ? await find(runs, newest.id, false) : undefined;
  return approvals && hasPendingAnswer({ approvals }) && (await stillCounts(runs, approvals)) ? approvals : undefined;
}

/** Whether a request without decisions would leave behind a stored one that belongs to its messages. */
export async function skipsDecision(runs: Runs, messages: readonly unknown[]): Promise<boolean> {
  const open = messages.flatMap(toolPartsOf).filter(({ state }) => String(state).startsWith("approval-"));
  const pending = open.length > 0 ? await findPending(runs) : undefined;
  return pending !== undefined && open.some((part) => hasApproval(pending, approvalIdOf(part)));
}

/** A continuation that failed before its first chunk may be requested again. All pages count on to the same id. */
async function afterFailures(runs: Runs, id: string): Promise<string> {
  const run = await find(runs, id, true);
  if (run?.state !== "failed" || entryOf(run.parts, chatPart)) return id;
  const next = id.slice(0, -4) + (Number.parseInt(id.slice(-4), 16) + 0x10001).toString(16).slice(-4);
  return afterFailures(runs, next);
}

const hasApproval = ({ metadata, questions }: Run, id: string): boolean =>
  entryOf(questions, id) !== undefined || approvalIdsOf(metadata).includes(id);

const find = (runs: Runs, id: string, parts: boolean): Promise<Run | undefined> =>
  runs.get(id, { parts }).catch((error: unknown) => (isNotFound(error) ? undefined : Promise.reject(error)));

/** Newest first. A narrow grant does not cover runs, and then there are none. */
async function listApprovals(runs: Runs, limit?: number): Promise<readonly RunSummary[]> {
  const page = await runs
    .list({ exclusive: approvalLabel, limit })
    .catch((error: unknown) =>
      error instanceof StatuswireError && !error.retryable ? undefined : Promise.reject(error),
    );
  return page?.runs ?? [];
}

/** The newest approval run with one of these ids. Its metadata lists them only if they fit. */
async function findApprovals(runs: Runs, ids: readonly string[]): Promise<Run | undefined> {
  for (const { id: candidate, metadata } of await listApprovals(runs)) {
    if (metadata.approvals !== undefined && !ids.some((id) => approvalIdsOf(metadata).includes(id))) continue;
    const run = await find(runs, candidate, false);
    if (run !== undefined && ids.some((id) => hasApproval(run, id))) return run;
  }
  return undefined;
}
