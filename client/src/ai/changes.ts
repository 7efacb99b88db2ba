// What a user has done to a shared chat's earlier messages, such as assistant-ui's edit, delete and
// branch switch: docs/reference/chat-format.md. A turn otherwise stores only the last message. Pure.

import type { UIMessage } from "ai";
import type { ChatChanges } from "../turns/changes.ts";

const isSame = (a: UIMessage | undefined, b: UIMessage | undefined): boolean =>
  a === b || (a?.id === b?.id && JSON.stringify(a) === JSON.stringify(b));

/** Undefined if the last message says it all, as it does for the SDK's own edits and regenerations. */
export function changesOf(shown: readonly UIMessage[], sent: readonly UIMessage[]): ChatChanges | undefined {
  const earlier = sent.slice(0, -1);
  const end = shown.findLastIndex(({ id }) => id === sent.at(-1)?.id);
  const kept = end < 0 ? shown : shown.slice(0, end);
  const first = earlier.findIndex((message, index) => !isSame(message, kept[index]));
  const tail = first < 0 ? [] : earlier.slice(first);
  const removed = kept.filter(({ id }) => !earlier.some((message) => message.id === id));
  if (tail.length === 0 && removed.length === 0) return undefined;
  const changed = tail.filter(
    (message) =>
      !isSame(
        message,
        kept.find(({ id }) => id === message.id),
      ),
  );
  return {
    removed: removed.map(({ id }) => id),
    order: tail.map(({ id }) => id),
    changed: changed.map(({ id }) => id),
  };
}

/** The messages that were cut from the end. */
function cutOf(shown: readonly UIMessage[], changes: ChatChanges | undefined): readonly UIMessage[] {
  return shown.slice(shown.findLastIndex(({ id }) => !changes?.removed.includes(id)) + 1);
}

/** What shows that a cut is an edit with a new id. Any other cut is a removal, which needs the back end's consent. */
export interface EditEvidence {
  /** The page has cut and sent in one step, as assistant-ui's edit does. */
  readonly isOneStep: boolean;
  /** The ids of the user messages that this tab has sent. */
  readonly own: ReadonlySet<string>;
}

/** The user message that the request's last one replaces under a new id, if any. */
export function editedOf(
  shown: readonly UIMessage[],
  changes: ChatChanges | undefined,
  { isOneStep, own }: EditEvidence,
): UIMessage | undefined {
  const cut = cutOf(shown, changes);
  const isOwn = cut.length < shown.length && cut.every(({ id, role }) => role !== "user" || own.has(id));
  return cut[0]?.role === "user" && (isOneStep || isOwn) ? cut[0] : undefined;
}
