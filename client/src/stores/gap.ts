// Retention can remove the event of a run's deletion before a page has got it. After a gap, the page therefore
// asks for the runs that it shows. A run that has expired with its statuses looks the same, and leaves too.

import type { Client } from "../client.ts";
import { pause } from "../deferred.ts";
import type { StatuswireError } from "../errors.ts";
import type { Truncation } from "../events.ts";
import { runCodeOf } from "../runs/codes.ts";
import { isRunId } from "../runs/ids.ts";
import type { Status } from "../status.ts";

/** The run's statuses before the sequence are deleted. */
export type RunDeletion = Pick<Status<unknown>, "run" | "sequence">;

/** What holds statuses of runs. */
export interface RunHolder {
  readonly onRunDeleted: (deletion: RunDeletion) => void;
  /** The statuses whose runs are checked after a gap. */
  readonly held?: (() => Iterable<Status<unknown>>) | undefined;
}

const retryMillis = 2_000;

/** Tells the holder which of its runs are gone. */
export async function checkRuns(
  client: Client,
  { conversation, reason }: Truncation,
  holder: RunHolder,
  signal: AbortSignal,
): Promise<void> {
  if (reason !== "retention") return;
  const newest = new Map<string, Status<unknown>>();
  for (const status of holder.held?.() ?? []) {
    const { run, sequence } = status;
    if (isRunId(run) && sequence > (newest.get(run)?.sequence ?? 0)) newest.set(run, status);
  }
  for (const [run, status] of newest) {
    while (!signal.aborted) {
      try {
        const isGone =
          (await isMissing(client, conversation, run, signal)) && !(await isStored(client, status, signal));
        if (isGone && !signal.aborted) holder.onRunDeleted({ run, sequence: status.sequence + 1 });
        break;
      } catch (error) {
        const { retryable, retryAfterMillis = retryMillis } = error as StatuswireError;
        if (!retryable || client.state === "closed" || client.state === "refused") return;
        await pause(retryAfterMillis, signal);
      }
    }
  }
}

/** It does not use `RunRequests`, so that a page without runs need not load them. */
async function isMissing(client: Client, conversation: string, run: string, signal: AbortSignal): Promise<boolean> {
  try {
    await client.request(`edge.${conversation}.run`, JSON.stringify({ op: "get", run, parts: false }), signal);
    return false;
  } catch (error) {
    if (runCodeOf((error as StatuswireError).errCode) === "run_not_found") return true;
    throw error;
  }
}

/** A status outlasts a run that has expired, and its `run` may never have named one. */
async function isStored(client: Client, status: Status<unknown>, signal: AbortSignal): Promise<boolean> {
  const options = { categories: [status.category], after: status.sequence - 1, limit: 1, signal };
  for await (const { sequence } of client.conversation(status.conversation).history(options)) {
    return sequence === status.sequence;
  }
  return false;
}
