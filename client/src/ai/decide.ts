// Stores a page's approvals as answers before it asks for the continuation, so each counts once.

import type { Client } from "../client.ts";
import { StatuswireError } from "../errors.ts";
import { type Run, type Runs, runsOf } from "../runs.ts";
import { hasCode } from "../runs/codes.ts";
import { isNotFound } from "../runs/requests.ts";
import { entryOf } from "../runs/run.ts";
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
import { decisionsOf } from "./approvals.ts";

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
    const [newest] = (await runs.list({ exclusive: turnLabel, limit: 1 })).runs;
    return !asked.cancelRequested && asked.state !== "failed" && isCurrent(asked, newest);
  } catch (error) {
    return error instanceof StatuswireError && error.retryable && client.state !== "closed";
  }
}

/** A continuation that failed before its first chunk may be requested again. All pages count on to the same id. */
async function afterFailures(runs: Runs, id: string): Promise<string> {
  const run = await find(runs, id, true);
  if (run?.state !== "failed" || entryOf(run.parts, chatPart)) return id;
  return afterFailures(runs, id.slice(0, -4) + (Number.parseInt(id.slice(-4), 16) + 0x10001).toString(16).slice(-4));
}

const hasApproval = ({ metadata, questions }: Run, id: string): boolean =>
  entryOf(questions, id) !== undefined || approvalIdsOf(metadata).includes(id);

const find = (runs: Runs, id: string, parts: boolean): Promise<Run | undefined> =>
  runs.get(id, { parts }).catch((error: unknown) => (isNotFound(error) ? undefined : Promise.reject(error)));

/** The newest approval run with one of these ids. Its metadata lists them only if they fit. */
async function findApprovals(runs: Runs, ids: readonly string[]): Promise<Run | undefined> {
  // A narrow grant does not cover runs.
  const page = await runs
    .list({ exclusive: approvalLabel })
    .catch((error: unknown) =>
      error instanceof StatuswireError && !error.retryable ? undefined : Promise.reject(error),
    );
  for (const { id: candidate, metadata } of page?.runs ?? []) {
    if (metadata.approvals !== undefined && !ids.some((id) => approvalIdsOf(metadata).includes(id))) continue;
    const run = await find(runs, candidate, false);
    if (run !== undefined && ids.some((id) => hasApproval(run, id))) return run;
  }
  return undefined;
}
