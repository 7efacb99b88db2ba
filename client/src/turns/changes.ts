// The stored form of a user's changes to earlier messages. Back ends use it, so it must not need the AI SDK's types.

import { fieldsOf } from "../status.ts";
import { newRunId } from "./turn.ts";

/** How a request's messages differ from the transcript. Each list has message ids. */
export interface ChatChanges {
  readonly removed: readonly string[];
  /** The messages before the last one, from the first difference on. */
  readonly order: readonly string[];
  /** Those of `order` that are new or different. */
  readonly changed: readonly string[];
}

const isIds = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((id) => typeof id === "string");

export const isChanges = (value: unknown): value is ChatChanges =>
  ["removed", "order", "changed"].every((name) => isIds(fieldsOf(value)[name]));

const cutPrefix = "chat-ed17ed00";
/** Follows the hash. Turns that release 0.5 has stored have ids without it, for any cut. */
const editMark = "ed17";
const hashLength = 8;

/** The prefix, and the 32-bit FNV-1a hash of the id's UTF-16 code units. */
function markOf(message: string): string {
  let hash = 0x811c9dc5;
  for (let index = 0; index < message.length; index++) hash = Math.imul(hash ^ message.charCodeAt(index), 0x01000193);
  return cutPrefix + (hash >>> 0).toString(16).padStart(hashLength, "0");
}

/** The id for a run whose message replaces this one. The id names it, because every back end stores the id. */
export function newEditId(message: string): string {
  const mark = markOf(message) + editMark;
  return mark + newRunId().slice(mark.length);
}

export const isCutId = (runId: string): boolean => runId.startsWith(cutPrefix);

export const isEditId = (runId: string): boolean =>
  isCutId(runId) && runId.startsWith(editMark, cutPrefix.length + hashLength);

export const namesMessage = (runId: string, message: string): boolean => runId.startsWith(markOf(message));

/** What a back end stores. Empty changes keep every page from applying a cut that is no edit. */
export const changesToStore = (runId: string, consented: ChatChanges | null | undefined): ChatChanges | undefined =>
  consented ?? (isCutId(runId) && !isEditId(runId) ? { removed: [], order: [], changed: [] } : undefined);

/** The messages that a turn's own follows. */
export function withChanges<M extends { readonly id: string; readonly role: string }>(
  messages: readonly M[],
  runId: string,
  { sent, changes, earlier }: { sent: M | undefined; changes: unknown; earlier: readonly M[] },
): M[] {
  if (!isChanges(changes)) {
    const cut = isCutId(runId) ? messages.findLastIndex(({ id }) => namesMessage(runId, id)) : -1;
    // An edit with a new id may do no more than one that keeps the id.
    const isValid = cut >= 0 && (!isEditId(runId) || (messages[cut]?.role === "user" && sent?.role === "user"));
    return messages.slice(0, isValid ? cut : undefined);
  }
  const known = new Map([...messages, ...earlier].map((message) => [message.id, message]));
  const moved = new Set([...changes.removed, ...changes.order]);
  return [
    ...messages.filter(({ id }) => !moved.has(id)),
    ...[...new Set(changes.order)].flatMap((id) => known.get(id) ?? []),
  ];
}
