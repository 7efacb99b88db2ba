// Decides whether news of a conversation may concern an ended run: a restart, a cancel, a change of its
// steps or its deletion.

import type { Glimpse } from "../stores/lookout.ts";
import { isDeletion, parentOf, revOf, type RunSummary } from "./run.ts";

export interface EndedRun {
  readonly run: RunSummary;
  /** No restart is expected. */
  readonly isFinal: boolean;
  /** The sequence up to which `run` is current. */
  readonly upTo: number;
}

/** When to get the run again. `soon` is for events of other runs, which can come by the hundred. */
export function whenToCheck(
  { run, isFinal, upTo }: EndedRun,
  before: Glimpse | undefined,
  now: Glimpse,
): "now" | "soon" | undefined {
  const isOpenIn = (glimpse: Glimpse | undefined): boolean =>
    glimpse?.openRuns.some(({ id }) => id === run.id) === true;
  const { last } = now;
  if (last?.run === run.id && revOf(last) === run.rev) return undefined; // its end is still the newest event
  if (isFinal && last && last.sequence <= Math.max(upTo, before?.last?.sequence ?? 0)) return undefined;
  // Only a live status that follows a known one proves that no event was missed.
  const mayConcernRun = !before?.last || !last || last.snapshot || last.run === run.id;
  const isNew = before === undefined || last !== before.last;
  const hasReopened = isOpenIn(now) && !isOpenIn(before);
  if ((isNew && mayConcernRun) || hasReopened) return "now";
  // The server may skip one deletion for the next.
  return last && isNew && (parentOf(last) === run.id || isDeletion(last)) ? "soon" : undefined;
}
