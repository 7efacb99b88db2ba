// Cancels a turn for a user's Stop. Both calls go on after the user has left the chat.

import type { Client } from "../client.ts";
import { againOf, retryMillis } from "../context.ts";
import { pause } from "../deferred.ts";
import type { StatuswireError } from "../errors.ts";
import { runsOf } from "../runs.ts";
import { hasCode } from "../runs/codes.ts";

/** After a Stop, how long a run that has not started is waited for, to cancel it. */
export const lateStartMillis = 60_000;

/** Retries through an outage. Resolves with the refusal, if there is one other than that the run has ended. */
export async function cancelRun(
  client: Client,
  conversation: string,
  id: string,
): Promise<StatuswireError | undefined> {
  const closing = new AbortController();
  const leave = client.on(({ type }) => type === "closed" && closing.abort());
  let error: StatuswireError | undefined;
  for (let attempt = 0; !closing.signal.aborted; attempt++) {
    error = await runsOf(client, conversation)
      .cancel(id)
      .then(
        () => undefined,
        (failure: StatuswireError) => failure,
      );
    if (!error || againOf(error) !== "always" || client.state === "refused") break;
    await pause(retryMillis(attempt, error.retryAfterMillis), closing.signal);
  }
  leave();
  return hasCode(error, "run_ended") ? undefined : error;
}

/** For a run that was requested but has not been seen yet. */
export function cancelOnceStarted(client: Client, conversation: string, id: string): void {
  const watch = new AbortController();
  const timer = setTimeout(() => watch.abort(), lateStartMillis);
  const { closed } = runsOf(client, conversation).follow(id, {
    signal: watch.signal,
    waitForAccess: true,
    onChange({ run }) {
      if (run === undefined) return;
      watch.abort();
      void cancelRun(client, conversation, id);
    },
  });
  void closed.then(() => clearTimeout(timer));
}
