// The stored form of a user's changes to earlier messages. Back ends use it, so it must not need the AI SDK's types.

import { fieldsOf } from "../status.ts";

/** How a request's messages differ from the transcript. Each list has message ids. */
export interface ChatChanges {
  readonly removed: readonly string[];
  /** The messages before the last one, from the first difference on. */
  readonly order: readonly string[];
  /** Those of `order` that are new or different. */
  readonly changed: readonly string[];
}

const isIds = (value: unknown): value is string[] => Array.isArray(value) && value.every((id) => typeof id === "string");

export const isChanges = (value: unknown): value is ChatChanges => ["removed", "order", "changed"].every((name) => isIds(fieldsOf(value)[name]));
