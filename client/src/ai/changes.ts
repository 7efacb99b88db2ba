// What a user has done to a shared chat's earlier messages, such as assistant-ui's edit, delete and
// branch switch: docs/reference/chat-format.md. A turn otherwise stores only the last message. Pure.

import type { UIMessage } from "ai";
import { type ChatChanges, isChanges } from "../turns/changes.ts";
import { newRunId } from "../turns/turn.ts";

const isSame = (a: UIMessage | undefined, b: UIMessage | undefined): boolean => a === b || (a?.id === b?.id && JSON.stringify(a) === JSON.stringify(b));

/** Undefined if the last message says it all, as it does for the SDK's own edits and regenerations. */
export function changesOf(shown: readonly UIMessage[], sent: readonly UIMessage[]): ChatChanges | undefined {
  const earlier = sent.slice(0, -1);
  const end = shown.findLastIndex(({ id }) => id === sent.at(-1)?.id);
  const kept = end < 0 ? shown : shown.slice(0, end);
  const first = earlier.findIndex((message, index) => !isSame(message, kept[index]));
  const tail = first < 0 ? [] : earlier.slice(first);
  const removed = kept.filter(({ id }) => !earlier.some((message) => message.id === id));
  if (tail.length === 0 && removed.length === 0) return undefined;
  const changed = tail.filter((message) => !isSame(message, kept.find(({ id }) => id === message.id)));
  return { removed: removed.map(({ id }) => id), order: tail.map(({ id }) => id), changed: changed.map(({ id }) => id) };
}

const cutPrefix = "chat-ed17ed00";

/** The prefix, and the 32-bit FNV-1a hash of the id's UTF-16 code units. */
function markOf(id: string): string {
  let hash = 0x811c9dc5;
  for (let index = 0; index < id.length; index++) hash = Math.imul(hash ^ id.charCodeAt(index), 0x01000193);
  return cutPrefix + (hash >>> 0).toString(16).padStart(8, "0");
}

/** The id for a request's run. It names the first of the messages that were cut from the end, because every back end stores the id. */
export function runIdFor(shown: readonly UIMessage[], changes: ChatChanges | undefined): string {
  const id = newRunId();
  const last = shown.findLastIndex((message) => changes?.removed.includes(message.id));
  const first = shown[shown.findLastIndex((message, index) => index < last && !changes?.removed.includes(message.id)) + 1];
  const mark = last >= 0 && last === shown.length - 1 && first !== undefined ? markOf(first.id) : "";
  return mark + id.slice(mark.length);
}

/** The messages that a turn's own follows. `stored` are the earlier messages in its input. */
export function withChanges(messages: readonly UIMessage[], runId: string, changes: unknown, stored: readonly UIMessage[]): UIMessage[] {
  if (!isChanges(changes)) {
    const cut = runId.startsWith(cutPrefix) ? messages.findLastIndex(({ id }) => runId.startsWith(markOf(id))) : -1;
    return messages.slice(0, cut < 0 ? undefined : cut);
  }
  const known = new Map([...messages, ...stored].map((message) => [message.id, message]));
  const moved = new Set([...changes.removed, ...changes.order]);
  return [...messages.filter(({ id }) => !moved.has(id)), ...[...new Set(changes.order)].flatMap((id) => known.get(id) ?? [])];
}
