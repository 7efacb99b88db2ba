// Stores a page's approvals as answers before it asks for the continuation, so each counts once.

import type { Client } from "../client.ts";
import { StatuswireError } from "../errors.ts";
import { runsOf } from "../runs.ts";
import { hasCode } from "../runs/codes.ts";
import { entryOf } from "../runs/run.ts";
import { approvalIdsOf, approvalLabel, continuationIdOf, refusalOf } from "../turns/turn.ts";
import { decisionsOf } from "./approvals.ts";

/**
 * Returns the id that every page gives the continuation of this message. Undefined if it has no
 * decisions, or the back end asked no questions. Rejects if another decision came first.
 */
export async function answerApprovals(client: Client, chatId: string, message: unknown): Promise<string | undefined> {
  const decisions = decisionsOf(message);
  if (decisions.length === 0) return undefined;
  const runs = runsOf(client, chatId);
  // An older server has no labels, and a narrow grant does not cover runs.
  const page = await runs.list({ exclusive: approvalLabel }).catch((error: unknown) => (error instanceof StatuswireError && !error.retryable ? undefined : Promise.reject(error)));
  const asked = page?.runs.find(({ state, metadata }) => state !== "failed" && decisions.some(({ id }) => approvalIdsOf(metadata).includes(id)));
  if (asked === undefined) return undefined;
  for (const { id, value } of decisions.filter((decision) => approvalIdsOf(asked.metadata).includes(decision.id))) {
    try {
      await runs.answer(asked.id, id, value);
    } catch (error) {
      if (!hasCode(error, "question_closed") && !hasCode(error, "run_ended")) throw error;
      const { questions, cancelRequested } = await runs.get(asked.id, { parts: false });
      if (cancelRequested || entryOf(questions, id)?.answer?.value !== value) throw refusalOf("turn_outdated");
    }
  }
  return continuationIdOf(asked.id);
}
