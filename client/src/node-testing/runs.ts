// A test's calls that wait for a run, and act on it as a user.

import { hasCode } from "../runs/codes.ts";
import type { Question } from "../runs/run.ts";
import { isFinal } from "../server/outcome.ts";
import type { Publisher } from "../server/publisher.ts";
import type { StoredRun } from "../server/stored.ts";
import { poll } from "./poll.ts";
import type { UserCalls } from "./users.ts";

type Id = string | number;

/** Each call waits until the run exists. It rejects after a minute, or when the run can no longer change. */
export interface WaitingCalls {
  /** Resolves with the run once it meets the condition. It polls, so it can miss a state that does not last. */
  waitFor(conversation: Id, id: Id, condition: (run: StoredRun) => unknown): Promise<StoredRun>;
  /** Resolves with the run once it has ended in any state. */
  waitForEnd(conversation: Id, id: Id): Promise<StoredRun>;
  /** Requests a cancel as the user. The worker learns of it shortly afterwards. */
  cancel(conversation: Id, id: Id, options: { readonly user: Id }): Promise<void>;
  /** Waits for an open question, answers it as the user, and resolves with it. Of several, it takes the user's oldest. */
  answer(conversation: Id, id: Id, answer: { readonly user: Id; readonly value: unknown }): Promise<Question>;
}

export const waitingCalls = (calls: Publisher, users: UserCalls): WaitingCalls => ({
  waitFor: (conversation, id, condition) => wait(calls, conversation, id, "meet the condition", condition),
  waitForEnd: (conversation, id) => wait(calls, conversation, id, "end", ({ state }) => isFinal(state)),
  async cancel(conversation, id, options) {
    await wait(calls, conversation, id, "begin", () => true);
    await users.cancelRun(conversation, id, options);
  },
  async answer(conversation, id, { user, value }) {
    const questionIn = (run: StoredRun): Question | undefined => oldestOpenQuestion(run, `${user}`);
    const question = questionIn(await wait(calls, conversation, id, `ask ${user} a question`, questionIn)) as Question;
    await users.answerRun(conversation, id, { question: question.id, value, user, askedAt: question.askedAt });
    return question;
  },
});

function oldestOpenQuestion({ questions }: StoredRun, user: string): Question | undefined {
  return Object.values(questions)
    .filter(({ state, approvers }) => state === "open" && (approvers?.includes(user) ?? true))
    .toSorted((one, other) => one.askedAt.getTime() - other.askedAt.getTime())[0];
}

async function wait(
  calls: Publisher,
  conversation: Id,
  id: Id,
  goal: string,
  condition: (run: StoredRun) => unknown,
): Promise<StoredRun> {
  let run: StoredRun | undefined;
  const isMet = await poll(async () => {
    run = await calls.getRun(conversation, id).catch(unlessMissing);
    if (run && condition(run)) return true;
    // A failed run can still change, with another attempt.
    return run?.state === "completed" || run?.state === "cancelled" ? false : undefined;
  });
  if (run && isMet) return run;
  const found = run ? JSON.stringify({ state: run.state, error: run.error, parts: run.parts }) : "it does not exist";
  throw new Error(`the run ${id} did not ${goal}: ${found}`);
}

function unlessMissing(error: unknown): undefined {
  if (!hasCode(error, "run_not_found")) throw error;
  return undefined;
}
