// Groups a run's deltas into one row of a list, and joins their text.

import type { StoredStatus } from "../api/types.ts";

/** The deltas of one attempt, newest first. */
export interface Joined {
  readonly key: string;
  readonly run: string;
  readonly attempt: number;
  /** An event among the statuses says that the run allows replacing. */
  readonly canReplace: boolean;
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

/** The runs that have an event with this field in its metadata. */
function runsWith(name: string, statuses: readonly StoredStatus[]): Set<string> {
  return new Set(statuses.flatMap(({ category, status }) => {
    const metadata = fieldOf(status, "metadata");
    return category === "workflow" && textOf(metadata, "run_event") && fieldOf(metadata, name) ? [textOf(status, "run")] : [];
  }));
}

/**
 * Takes statuses newest first. An attempt's row is where its newest delta was. A delta's `attempt`
 * may be the worker's own field, so it counts only if an event or `restarted` shows a later attempt.
 */
export function joinDeltas(statuses: readonly StoredStatus[], restarted?: ReadonlySet<string>): (StoredStatus | Joined)[] {
  const [withAttempts, withReplace] = [runsWith("attempt", statuses), runsWith("replace", statuses)];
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
    const attempt = typeof named === "number" && (withAttempts.has(run) || restarted?.has(run)) ? Math.max(1, named) : 1;
    const key = JSON.stringify([run, attempt, starts.get(run)]);
    const group = groups.get(key);
    if (group) group.deltas.push(stored);
    else {
      const added: Joined = { key, run, attempt, canReplace: withReplace.has(run), deltas: [stored] };
      groups.set(key, added);
      rows.push(added);
    }
  }
  return rows;
}

/** Applies deltas, given newest first. The separator marks where others may be missing. */
export function applyDeltas(before: Readonly<Record<string, string>>, deltas: readonly StoredStatus[], canReplace: boolean, separator = ""): Parts {
  const parts = new Map(Object.entries(before));
  for (const { status } of deltas.toReversed()) {
    const [name, text] = [textOf(status, "append"), textOf(status, "text")];
    const earlier = canReplace && fieldOf(status, "replace") === true ? "" : parts.get(name);
    parts.set(name, earlier ? earlier + separator + text : text);
  }
  return parts;
}
