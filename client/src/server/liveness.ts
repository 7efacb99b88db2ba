// How a worker stays in touch with its run, and the reasons with which its signal aborts.

import { pause } from "../deferred.ts";
import { RequestError } from "../errors.ts";
import { type Calls, attemptMillis, type Reply } from "./api.ts";
import { millisOf } from "./durations.ts";

const pollMillis = 25_000;
const defaultTimeoutMillis = 300_000;

/** How often a run needs a heartbeat, and how long one may take. */
export function heartbeatsOf(run: Reply): { intervalMillis: number; timeoutMillis: number } {
  const intervalMillis = (millisOf(run.timeout) || defaultTimeoutMillis) / 3;
  return { intervalMillis, timeoutMillis: Math.min(Math.max(intervalMillis, 5_000), attemptMillis) };
}

/** One long poll. Returns the run, which is unchanged if the poll has timed out. */
export async function nextChange(api: Calls, path: string, rev: number, signal: AbortSignal): Promise<Reply> {
  const run = await api.call("GET", `${path}?parts=false&wait=${pollMillis}ms&rev=${rev}`, {
    signal,
    timeoutMillis: pollMillis + attemptMillis,
  });
  if (!(Number(run.rev) > rev)) await pause(100, signal); // a stopping server or a cache may reply at once
  return run;
}

/** `fetch` and model SDKs recognize an abort by the name of the error. */
export const named = (name: string, message: string): Error => Object.assign(new Error(message), { name });

export const cancelReason = (): Error => named("AbortError", "a user cancelled the run");

export const deletionReason = (): Error =>
  Object.assign(new RequestError("refused", "the run was deleted", { code: "run_deleted", errCode: 20320 }), {
    name: "AbortError",
  });

export const takeoverReason = (attempt: number): Error =>
  Object.assign(
    new RequestError("refused", `a later attempt has taken over the run from attempt ${attempt}`, {
      code: "stale_attempt",
      errCode: 20311,
    }),
    { name: "AbortError" },
  );
