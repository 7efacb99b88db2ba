// A stored decision is carried out by the next turn. Pages ask for that turn until it has begun.

import { retryMillis } from "../context.ts";
import { pause } from "../deferred.ts";
import { entryOf, hasEnded } from "../runs/run.ts";
import type { TurnFollower, TurnsView } from "./follower.ts";
import { requestTurn } from "./request.ts";
import { chatPart, newRunId } from "./turn.ts";

/** How long a tab leaves it to the one that gave the last answer to ask for the next turn. */
export const patienceMillis = 3_000;

/** Whether a user has answered, and neither a turn nor a Stop has followed. A restore makes the answers void. */
export const hasPendingAnswer = ({ approvals }: Pick<TurnsView, "approvals">): boolean =>
  approvals !== undefined &&
  !approvals.cancelRequested &&
  approvals.state !== "cancelled" &&
  approvals.state !== "failed" &&
  Object.values(approvals.questions).some(({ state }) => state === "answered");

/** Resolves when the view has the answers that are stored by now, or if they cannot be read. */
export async function awaitAnswers(turns: TurnFollower): Promise<void> {
  const id = turns.view.approvals?.id;
  const stored = id === undefined ? undefined : await turns.requests.get(id, false).catch(() => undefined);
  if (stored === undefined) return;
  const { run } = stored;
  await turns.until(
    ({ state, approvals }) => state === "ended" || approvals?.id !== run.id || approvals.rev >= run.rev,
  );
}

/** A turn without a chunk may still fail, and leave the decision pending. */
const isStarting = ({ newest }: TurnsView): boolean =>
  newest !== undefined && !hasEnded(newest.state) && !entryOf(newest.parts, chatPart);

/**
 * Goes on asking for the turn after the user has left the chat, and then stops the follower.
 * It ends with the decision: at a turn, a Stop, a deletion, the loss of access or the client's end.
 */
export async function carryOut(
  turns: TurnFollower,
  send: (turn: { runId: string; after: string | null }) => Promise<unknown>,
  startMillis: number,
): Promise<void> {
  const { approvals } = turns.view;
  const over = new AbortController();
  const { signal } = over;
  const isOver = (view: TurnsView): boolean =>
    view.state === "ended" || (!isStarting(view) && (view.approvals?.id !== approvals?.id || !hasPendingAnswer(view)));
  void turns.until(isOver).then(() => over.abort());
  for (let attempt = 0; ; attempt++) {
    await pause(retryMillis(attempt, undefined), signal);
    if (signal.aborted) break;
    const runId = newRunId();
    const after = turns.view.newest?.id ?? null;
    const request = { runId, after, hasDecisions: true, send: () => send({ runId, after }), startMillis, signal };
    await requestTurn(turns, request).catch(() => {}); // nobody is there to see it
  }
  turns.stop();
}
