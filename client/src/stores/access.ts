// A page often opens a conversation a moment before the back end has created it, or has added
// the user. The server refuses that as `not_theirs`, so hooks retry it for a bounded time.

import type { StatuswireError } from "../errors.ts";

/** About seven seconds in all. Each attempt counts toward the user's `limits.grant_changes`. */
const waitsMillis = [250, 500, 1_000, 2_000, 3_000];

/** How long to wait after so many earlier retries; undefined if the error is another one, or the retries are used up. */
export const accessRetryMillis = (error: unknown, retries: number): number | undefined =>
  (error as StatuswireError | undefined)?.kind === "not_theirs" ? waitsMillis[retries] : undefined;
