// Requests about runs that need no worker: get, list, end, delete, and answer or cancel for a user.

import { check } from "../checks.ts";
import { hasCode } from "../runs/codes.ts";
import { checkAnswer, checkAttempt, type ListOptions, listQueryOf } from "../runs/requests.ts";
import { invalidReply, readRun, readSummary, type Run, type RunSummary } from "../runs/run.ts";
import { type Calls, checkUser, conversationPath, questionPath, runPath } from "./api.ts";
import { hiddenError } from "./failure.ts";
import { endRequestOf, type EndState, isFinal, type Outcome } from "./outcome.ts";
import { warn } from "./warn.ts";

/** A run as a back end gets it. */
export type StoredRun = Omit<Run, "canControl">;
export type StoredRunSummary = Omit<RunSummary, "canControl">;

export interface StoredRunPage {
  /** Newest first. */
  readonly runs: readonly StoredRunSummary[];
  /** Undefined on the last page. */
  readonly next: string | undefined;
}

export interface RunCalls {
  /** The run with its questions and its whole text, or with `parts: false` without the text. */
  getRun(
    conversation: string | number,
    id: string | number,
    options?: { readonly parts?: boolean },
  ): Promise<StoredRun>;
  /** One page of runs. */
  listRuns(conversation: string | number, options?: ListOptions): Promise<StoredRunPage>;
  /**
   * Answers a question for a user, whose access applies. Needs a key that may act for users.
   * Pass the `askedAt` of the question that the user saw, as a Date or in RFC 3339, so that the answer cannot count for
   * another question with the same id.
   */
  answerRun(
    conversation: string | number,
    id: string | number,
    answer: {
      readonly question: string | number;
      readonly value: unknown;
      readonly user: string | number;
      readonly attempt?: number | undefined;
      readonly askedAt?: Date | string | undefined;
    },
  ): Promise<void>;
  /** Asks for a user, whose access applies, that the run be cancelled. Needs a key that may act for users. */
  cancelRun(
    conversation: string | number,
    id: string | number,
    options: { readonly user: string | number },
  ): Promise<void>;
  /**
   * Ends a run without holding it, such as a queued parent.
   * The default state is `failed` with an `error`, and otherwise `completed`.
   * After a restart, pass the run's `attempt`. Resolves with the final state, which is the earlier one if it had ended.
   */
  endRun(
    conversation: string | number,
    id: string | number,
    outcome?: Outcome & { readonly attempt?: number | undefined },
  ): Promise<EndState>;
  /**
   * Deletes a run with its steps and their statuses, which stops its work. A missing run is no error.
   * Needs a key that may manage conversations.
   */
  deleteRun(conversation: string | number, id: string | number): Promise<void>;
}

const forBackEnd = <T extends RunSummary>({ canControl: _canControl, ...run }: T): Omit<T, "canControl"> => run;

export const readStoredRun = (reply: unknown): StoredRun => forBackEnd(readRun(reply));

const getRun = async (api: Calls, path: string, withParts: boolean): Promise<StoredRun> =>
  readStoredRun(await api.call("GET", withParts ? path : `${path}?parts=false`));

export const runCalls = (api: Calls): RunCalls => ({
  getRun: async (conversation, id, { parts = true } = {}) => getRun(api, runPath(conversation, id), parts),
  async listRuns(conversation, options = {}) {
    const query = Object.entries(listQueryOf(options)).flatMap(([name, value]) =>
      value === undefined ? [] : [[name, `${value}`]],
    );
    const { runs, next } = await api.call(
      "GET",
      `${conversationPath(conversation)}/runs?${new URLSearchParams(query)}`,
    );
    if (!Array.isArray(runs)) throw invalidReply();
    return { runs: runs.map((run) => forBackEnd(readSummary(run))), next: typeof next === "string" ? next : undefined };
  },
  async answerRun(conversation, id, answer) {
    const { question, value, user, attempt, askedAt } = { ...answer };
    checkAnswer(value);
    checkAttempt(attempt);
    // An invalid Date would be sent as null, which the server takes for no condition.
    check(
      "askedAt",
      askedAt,
      typeof askedAt === "string" || Number.isFinite(askedAt?.getTime?.()),
      "the askedAt of the question",
    );
    await api.call("POST", `${questionPath(runPath(conversation, id), question)}/answer`, {
      body: { value, user: checkUser("user", user), attempt, asked_at: askedAt },
    });
  },
  async cancelRun(conversation, id, options) {
    await api.call("POST", `${runPath(conversation, id)}/cancel`, { body: { user: checkUser("user", options?.user) } });
  },
  async endRun(conversation, id, outcome = {}) {
    const path = runPath(conversation, id);
    checkAttempt(outcome.attempt);
    const request = endRequestOf(outcome, (exception) => {
      warn({ conversation, id }, "users do not see the text of this error: to show them one, pass a string as error");
      return { error: hiddenError, internalError: exception };
    });
    try {
      return (await api.call("POST", `${path}/end`, { body: { ...request, attempt: outcome.attempt } }))
        .state as EndState;
    } catch (error) {
      const stored = hasCode(error, "run_ended") ? await getRun(api, path, false) : undefined;
      if (!isFinal(stored?.state)) throw error;
      return stored.state;
    }
  },
  async deleteRun(conversation, id) {
    // A retry after a lost reply finds no run either.
    await api
      .call("DELETE", runPath(conversation, id))
      .catch((error: unknown) => hasCode(error, "run_not_found") || Promise.reject(error));
  },
});

/** Undefined if the run does not exist. One that was just listed may have expired since. */
export async function find(
  publisher: RunCalls,
  conversation: string,
  id: string,
  parts = false,
): Promise<StoredRun | undefined> {
  return publisher
    .getRun(conversation, id, { parts })
    .catch((error: unknown) => (hasCode(error, "run_not_found") ? undefined : Promise.reject(error)));
}
