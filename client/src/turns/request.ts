// A page asks its back end for the next turn, and learns from the conversation whether it got it.

import { pause, throwIfAborted, unlessAborted } from "../deferred.ts";
import { UnavailableError } from "../errors.ts";
import { hasEnded } from "../runs/run.ts";
import type { TurnFollower } from "./follower.ts";
import { refusalOf } from "./turn.ts";

export interface TurnRequest {
  readonly runId: string;
  /** The newest turn that the user has seen, or null. */
  readonly after: string | null;
  readonly hasDecisions: boolean;
  /** Calls the back end. */
  readonly send: () => Promise<unknown>;
  /** How long the run may take to start after `send`, in a queue for instance. */
  readonly startMillis: number;
  /** Runs that this page has cancelled, which their followers may not know yet. */
  readonly stopped?: ReadonlySet<string>;
  /** Ends the wait. It cancels nothing. */
  readonly signal: AbortSignal;
}

/**
 * Resolves when the follower has the turn, even if `send` failed after reaching the back end.
 * Rejects with a turn refusal if another turn came first or the approvals are asked again, whatever the
 * back end replied.
 */
export async function requestTurn(
  turns: TurnFollower,
  { runId, after, hasDecisions, send, startMillis, stopped, signal }: TurnRequest,
): Promise<void> {
  const before = turns.view.approvals;
  const isDecided = (): boolean => {
    const { newest, approvals } = turns.view;
    const isAskedAgain = hasDecisions && before !== undefined && approvals !== undefined && approvals.id !== before.id;
    const hasNewerTurn = newest !== undefined && newest.id !== after;
    return turns.get(runId) !== undefined || isAskedAgain || hasNewerTurn;
  };
  const done = new AbortController();
  const fail = async (): Promise<void> => {
    const failure = await send().then(
      () => undefined,
      (error: unknown) => ({ error }),
    );
    // The back end may have created the conversation, or refused because of a turn that is not here yet.
    if (!done.signal.aborted && (failure || turns.view.state !== "live")) await turns.refresh(done.signal);
    if (failure) throw failure.error;
    await Promise.race([pause(startMillis, done.signal), turns.until(({ state }) => state === "ended", done.signal)]);
    throw (
      turns.view.reason ??
      new UnavailableError("timeout", `the back end has not started the run ${runId} within ${startMillis} ms`)
    );
  };
  throwIfAborted(signal);
  const { newest } = turns.view;
  const isIdle = newest === undefined || hasEnded(newest.state) || newest.cancelRequested || stopped?.has(newest.id);
  if (!isDecided() && isIdle) {
    await unlessAborted(Promise.race([turns.until(isDecided, done.signal), fail()]), signal).finally(() =>
      done.abort(),
    );
  }
  if (turns.get(runId) !== undefined) return;
  const other = turns.view.newest;
  throw refusalOf(other && !hasEnded(other.state) ? "turn_in_progress" : "turn_outdated");
}
