// Adds a turn to the messages that an application has saved. A page's list cannot replace them: it lacks
// the turns that the page has missed or has not loaded. Pure, and the same as Python's `_chat/history.py`.

import { toolPartsOf } from "../ai/approvals.ts";
import { withIncomplete } from "../ai/incomplete.ts";
import { type ChatMessage, concluded, responded, withToolParts } from "../ai/parts.ts";
import { check } from "../checks.ts";
import { fieldsOf } from "../status.ts";
import { type ChatChanges, changesToStore, withChanges } from "../turns/changes.ts";
import { failureIn } from "./chat-ending.ts";
import { earlyStopOf } from "./job/model-reasons.ts";

export type { ChatMessage };

export interface SavedRequest<M extends ChatMessage> {
  readonly runId?: string | undefined;
  /** Only a shared chat sends it. */
  readonly after?: string | null | undefined;
  readonly messages: readonly M[];
  /** Pass it only if you pass it to `streamChat`. */
  readonly changes?: ChatChanges | null | undefined;
}

/** What the SDK's `onFinish` receives. The answer is the last of `messages`. */
export interface FinishedAnswer<M extends ChatMessage> {
  readonly messages: readonly M[];
  readonly finishReason?: string | undefined;
  readonly isAborted?: boolean | undefined;
  readonly isCancelled?: boolean | undefined;
  readonly outcome?: { readonly status: string } | undefined;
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
  // Only a shared chat checks its list before it sends. Any other may still show a chat that was deleted.
  const mayBeDeleted = saved.length === 0 && request.after === undefined;
  const decided = saved.map((message) => withApprovals(message, earlier));
  const all = mayBeDeleted ? [] : [...decided, ...unsavedOf(saved, earlier)];
  const repeated = indexIn(all, sent);
  const kept = repeated < 0 ? all : all.slice(0, repeated);
  const changed = earlier.filter(({ id }) => changes?.changed.includes(id));
  const stored = { sent, earlier: changed, changes: changesToStore(runId, changes) };
  return [...withChanges(kept, runId, stored).map(concluded), sent];
}

/** The turn that carried an approval may not have saved it. Such a call must not be concluded as denied. */
const withApprovals = <M extends ChatMessage>(message: M, shown: readonly M[]): M =>
  withToolParts(message, (part) => {
    if (part.state !== "approval-requested") return undefined;
    const same = toolPartsOf(shown[indexIn(shown, message)]).find(({ toolCallId }) => toolCallId === part.toolCallId);
    return fieldsOf(same?.approval).approved === true ? responded(part, true) : undefined;
  });

/** The messages that a page has after the last saved one. Their worker has died, or is still saving. */
function unsavedOf<M extends ChatMessage>(saved: readonly M[], shown: readonly M[]): M[] {
  const last = indexIn(shown, saved.at(-1));
  if (last < 0 && saved.length > 0) return [];
  return shown.slice(last + 1).filter((message) => indexIn(saved, message) < 0);
}

/**
 * The saved messages with an answer, which gets `metadata.incomplete` unless it is whole.
 * A later turn may have been saved first, and it stays.
 */
export function withAnswer<M extends ChatMessage>(saved: readonly M[], finished: FinishedAnswer<M>): M[] {
  const { messages } = finished;
  check("the answer", typeof finished, Array.isArray(messages), "the whole argument of the SDK's onFinish");
  const last = messages.at(-1);
  const all = [...saved];
  if (last?.role !== "assistant" || last.parts.length === 0) return all;
  const answer = withIncomplete(last, causeOf(finished, last));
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

/** Why an answer is incomplete, in the words that pages take from its turn. */
function causeOf(finished: FinishedAnswer<ChatMessage>, { parts }: ChatMessage): string | undefined {
  const { finishReason, isAborted, isCancelled, outcome } = finished;
  if (isAborted || isCancelled) return "stopped";
  const finish = { type: "finish", finishReason };
  if (outcome?.status === "failed" || failureIn(finish)) return "error";
  const all = parts.map(fieldsOf);
  if (finishReason === undefined) return all.some(({ state }) => state === "streaming") ? "error" : undefined;
  // A call without a result waits for an approval or for the page. If all have one, the agent was stopped.
  const lastStep = all.slice(all.findLastIndex(({ type }) => type === "step-start") + 1);
  const calls = lastStep.filter((part) => "toolCallId" in part);
  const haveResults = calls.length > 0 && calls.every(({ state }) => String(state).startsWith("output-"));
  return finishReason === "tool-calls" && haveResults ? "steps" : earlyStopOf(finishReason)?.cause;
}
