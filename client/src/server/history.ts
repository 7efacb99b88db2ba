// Adds a turn to the messages that an application has saved. A page's list cannot replace them: it lacks
// the turns that the page has missed or has not loaded. Pure, and the same as Python's `_chat/history.py`.

import { type ChatMessage, concluded } from "../ai/parts.ts";
import { type ChatChanges, changesToStore, withChanges } from "../turns/changes.ts";

export type { ChatMessage };

export interface SavedRequest<M extends ChatMessage> {
  readonly runId?: string | undefined;
  readonly messages: readonly M[];
  /** Pass it only if you pass it to `streamChat`. */
  readonly changes?: ChatChanges | null | undefined;
}

const indexIn = (messages: readonly ChatMessage[], wanted: ChatMessage | undefined): number =>
  messages.findLastIndex(({ id, role }) => id === wanted?.id && role === wanted.role);

/**
 * The saved messages with the request's last one: the messages for the model. Only an edit, a regeneration
 * or `changes` removes any. Call it once the turn has started, so that a refused request changes nothing.
 */
export function withRequest<M extends ChatMessage>(saved: readonly M[], request: SavedRequest<M>): M[] {
  const { runId = "", changes } = request;
  const earlier = request.messages.filter(({ role }) => role === "user" || role === "assistant");
  const sent = request.messages.at(-1);
  if (sent === undefined || sent !== earlier.pop()) return [...saved];
  const all = [...saved, ...unsavedOf(saved, earlier)];
  const repeated = indexIn(all, sent);
  const kept = repeated < 0 ? all : all.slice(0, repeated);
  const changed = earlier.filter(({ id }) => changes?.changed.includes(id));
  const stored = { sent, earlier: changed, changes: changesToStore(runId, changes) };
  return [...withChanges(kept, runId, stored).map(concluded), sent];
}

/** The messages that a page has after the last saved one. Their worker has died, or is still saving. */
function unsavedOf<M extends ChatMessage>(saved: readonly M[], shown: readonly M[]): M[] {
  const last = indexIn(shown, saved.at(-1));
  if (last < 0 && saved.length > 0) return [];
  return shown.slice(last + 1).filter((message) => indexIn(saved, message) < 0);
}

/**
 * The saved messages with an answer, which is the last of the `messages` that the SDK's `onFinish` receives.
 * A later turn may have been saved first, and it stays.
 */
export function withAnswer<M extends ChatMessage>(saved: readonly M[], messages: readonly M[]): M[] {
  const answer = messages.at(-1);
  const all = [...saved];
  if (answer?.role !== "assistant" || answer.parts.length === 0) return all;
  const index = indexIn(saved, answer);
  const known = saved[index];
  if (known !== undefined) {
    const wasContinued = known.parts.length > answer.parts.length;
    if (!wasContinued) all[index] = answer;
    return all;
  }
  const question = indexIn(saved, messages.at(-2));
  if (question >= 0) all.splice(question + 1, 0, answer); // otherwise an edit has removed it
  return all;
}
