// A job with successors stays in its queue until its question is answered. Each delivery first looks at
// the run, because another attempt would repeat the work before the question.

import { fieldsOf } from "../../status.ts";
import { type Calls, isTemporary, type Reply } from "../api.ts";

export const minLookMillis = 2_000;
const maxLookMillis = 30_000;
const replyMillis = 10_000;

/** Whether the run or one of its steps has an open question. */
export const awaitsAnswer = (run: { readonly state?: unknown; readonly children?: unknown }): boolean =>
  run.state === "waiting" || Number(fieldsOf(run.children).waiting) > 0;

export interface Look {
  readonly againInMillis: number;
  /** False if the server has not replied. */
  readonly isWaiting: boolean;
}

/** Returns undefined if an attempt should start. */
export async function lookAt(api: Calls, path: string): Promise<Look | undefined> {
  let run: Reply;
  try {
    run = await api.call("GET", `${path}?parts=false`, { timeoutMillis: replyMillis });
  } catch (error) {
    return isTemporary(error) ? { againInMillis: minLookMillis, isWaiting: false } : undefined;
  }
  if (run.queued !== true || run.cancel_requested === true || !awaitsAnswer(run)) return undefined;
  const ageMillis = Date.now() - Date.parse(String(run.started_at));
  return {
    againInMillis: Math.min(Math.max(Math.round(ageMillis / 10), minLookMillis), maxLookMillis),
    isWaiting: true,
  };
}
