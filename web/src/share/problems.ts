// Why a link shows nothing, in words for a person who has only received it.

export type Problem = readonly [title: string, advice: string];

const askAgain = "Ask the person who sent it for a new link.";
const copyAgain = "Check that you have copied the whole address, or ask for a new link.";

export const incomplete: Problem = ["This link is incomplete", copyAgain];
const invalid: Problem = ["This link is incomplete or not valid", copyAgain];
const expired: Problem = ["This link has expired", askAgain];
const revoked: Problem = ["This link has been revoked", askAgain];
const deleted: Problem = ["This link no longer works", "What it showed has been deleted, or the address was changed."];

/** Takes the kind of an error. Undefined for one that the element explains, such as an outage. */
export function problemOf(kind: string | undefined): Problem | undefined {
  if (kind === "token_expired") return expired;
  if (kind === "token_revoked" || kind === "user_blocked") return revoked;
  if (kind === "not_theirs" || kind === "access_ended") return deleted;
  return kind?.startsWith("token_") ? invalid : undefined;
}
