// The rule for all that holds content of a conversation: what the user has lost leaves the page.
//
//   the server says                        what leaves            what follows
//   `access_ended` or `not_theirs`         everything             it ends with that reason, but see `mayRegain`
//   the login is refused for good          everything             it ends with that reason
//   `Status-Deleted`                       everything before it   what is published later
//   the event `deleted` of a run           that run               the other runs
//   a gap, and a run is gone (gap.ts)      that run               the other runs
//
// Nothing else removes content: no outage, limit or renewed token, and no other expiry of stored data.
// A subscription brings this news (following.ts), also after a time offline. Without one, `watchLosses` does.

import type { Client } from "../client.ts";
import type { StatuswireError } from "../errors.ts";
import type { Deletion, Truncation } from "../events.ts";
import { Coalescer } from "../runs/coalescer.ts";
import { isDeletion } from "../runs/run.ts";
import type { Status } from "../status.ts";
import { checkRuns, type RunDeletion, type RunHolder } from "./gap.ts";
import { lookoutOf } from "./lookout.ts";

/** In place of `instanceof`, because the server's page has its own copy of this file. */
const classOf = (error: unknown): string | undefined => (error as Error | undefined)?.name;

/** Whether an error means that the user may no longer see the conversation. */
export const isLoss = (client: Client, error: unknown): boolean =>
  classOf(error) === "AccessError" || (classOf(error) === "AuthenticationError" && client.state === "refused");

/** Whether a later token may cure a loss. It is then reported as an end, but access is waited for. */
export const mayRegain = (client: Client, error: unknown): boolean =>
  classOf(error) === "AccessError" && client.accessClaim() !== undefined;

/** What holds content. A call may repeat. */
export interface Holder extends RunHolder {
  /** Drop everything. */
  onLost(error: StatuswireError): void;
  onDeleted(deletion: Deletion): void;
}

/** Tells a holder that has no subscription to `workflow` what is lost after a sequence, until the result is called. */
export function watchLosses(client: Client, conversation: string, after: number, holder: Holder): () => void {
  const stopping = new AbortController();
  const { signal } = stopping;
  let isChecking = false;
  const onDeleted = (deletion: Deletion): void => {
    if (!signal.aborted) holder.onDeleted(deletion);
  };
  let gap: Truncation | undefined; // until the runs were checked
  const onTruncated = (truncation: Truncation): void => {
    gap = truncation;
  };
  const reads = new Coalescer(async () => {
    isChecking = true;
    try {
      const options = { categories: ["workflow"], after, deltas: false, signal, onDeleted, onTruncated };
      for await (const status of client.conversation(conversation).history(options)) {
        after = Math.max(after, status.sequence);
        if (isDeletion(status)) holder.onRunDeleted(status);
      }
      if (gap) {
        await checkRuns(client, gap, holder, signal);
        after = Math.max(after, gap.firstSequence - 1);
        gap = undefined;
      }
    } catch (error) {
      // After any other error, a later poll reads again.
      if (!signal.aborted && isLoss(client, error)) holder.onLost(error as StatuswireError);
    }
    isChecking = false;
  });
  const check = (): void => reads.request();
  const leave = lookoutOf(client).add({
    conversation,
    isChecking: () => isChecking,
    check,
    compare(_before, { last }) {
      if (last && last.sequence > after) check();
    },
  });
  return () => {
    stopping.abort();
    reads.cancel();
    leave();
  };
}

/** More than a run with all its steps. */
const maxRuns = 2_000;

/**
 * Remembers the deletions of runs and of their conversation, because deleted statuses can arrive later: in
 * another category, or in a history that was requested before.
 */
export class Deletions {
  readonly #sequences = new Map<string | undefined, number>(); // of the event, by run
  /** The conversation was deleted up to this sequence. */
  upTo = 0;

  /** True if the status reports a deletion. */
  note(status: Status<unknown>): boolean {
    return isDeletion(status) && this.add(status);
  }

  /** False if a later deletion covers it. */
  add(deletion: RunDeletion): boolean {
    if (this.covers(deletion)) return false;
    this.#sequences.set(deletion.run, deletion.sequence);
    if (this.#sequences.size > maxRuns) this.#sequences.delete(this.#sequences.keys().next().value);
    return true;
  }

  /** Whether the status was deleted with its run or its conversation. */
  covers({ run, sequence }: RunDeletion): boolean {
    return sequence <= this.upTo || sequence < (this.#sequences.get(run) ?? 0);
  }
}
