// Combines `message-metadata` chunks, which the AI SDK merges deeply into the message's metadata. Pure.

import type { Chunk } from "../ai/format.ts";
import { fieldsOf, isObject } from "../status.ts";
import { readRecord, recordOf } from "../turns/records.ts";

/** Returns the record that has the effect of both. There is none if an object follows a value that erased one. */
export function mergedMetadata(earlier: string, later: string): string | undefined {
  const [first, second] = [earlier, later].map((record) => readRecord(record)?.messageMetadata);
  const messageMetadata = isObject(second) ? merged(first, second) : undefined;
  return messageMetadata && recordOf({ type: "message-metadata", messageMetadata } as Chunk);
}

function merged(earlier: unknown, later: object): object | undefined {
  if (!isObject(earlier)) return undefined;
  const fields = new Map(Object.entries(fieldsOf(earlier)));
  for (const [name, value] of Object.entries(later)) {
    const result: unknown = fields.has(name) && isObject(value) ? merged(fields.get(name), value) : value;
    if (result === undefined) return undefined;
    fields.set(name, result);
  }
  return Object.fromEntries(fields);
}
