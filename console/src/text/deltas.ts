// Groups a run's deltas into one row of a list, and joins their text.

import type { StoredStatus } from "../api/types.ts";

/** The deltas of one attempt, newest first. */
export interface Joined {
  readonly key: string;
  readonly run: string;
  readonly attempt: number;
  readonly deltas: [StoredStatus, ...StoredStatus[]];
}

/** The text of each part. */
export type Parts = ReadonlyMap<string, string>;

/** A service with direct access to the stream can store any JSON, including null. */
export function fieldOf(value: unknown, name: string): unknown {
  return typeof value === "object" && value !== null ? Reflect.get(value, name) : undefined;
}

export function textOf(value: unknown, name: string): string {
  const field = fieldOf(value, name);
  return typeof field === "string" ? field : "";
}

/** Takes statuses newest first. An attempt's row is where its newest delta was. */
export function joinDeltas(statuses: readonly StoredStatus[]): (StoredStatus | Joined)[] {
  const rows: (StoredStatus | Joined)[] = [];
  const groups = new Map<string, Joined>();
  // Deltas before a run's start are not its text: they came too early, or the id was used before.
  const starts = new Map<string, number>();
  for (const stored of statuses) {
    const run = textOf(stored.status, "run");
    if (!run || !textOf(stored.status, "append")) {
      if (stored.category === "workflow" && textOf(fieldOf(stored.status, "metadata"), "run_event") === "started") starts.set(run, stored.seq);
      rows.push(stored);
      continue;
    }
    const named = fieldOf(stored.status, "attempt");
    const attempt = typeof named === "number" ? Math.max(1, named) : 1;
    const key = JSON.stringify([run, attempt, starts.get(run)]);
    const group = groups.get(key);
    if (group) group.deltas.push(stored);
    else {
      const added: Joined = { key, run, attempt, deltas: [stored] };
      groups.set(key, added);
      rows.push(added);
    }
  }
  return rows;
}

/** Applies deltas, given newest first. The separator marks where others may be missing. */
export function applyDeltas(before: Readonly<Record<string, string>>, deltas: readonly StoredStatus[], separator = ""): Parts {
  const parts = new Map(Object.entries(before));
  for (const { status } of deltas.toReversed()) {
    const [name, text] = [textOf(status, "append"), textOf(status, "text")];
    const earlier = fieldOf(status, "replace") === true ? "" : parts.get(name);
    parts.set(name, earlier ? earlier + separator + text : text);
  }
  return parts;
}
