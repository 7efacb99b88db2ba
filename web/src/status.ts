// What the page reads out of a status, whoever has published it.

import type { Status } from "@statuswire/client";
import type { RunDeletion } from "../../client/src/stores/gap.ts";
import { plain, shorten } from "../../client/src/element/words.ts";

export { shorten };

/** One step of several, as `metadata.step` and `metadata.total_steps` tell. */
export interface Progress {
  readonly step: number;
  readonly total: number;
}

export function progressOf({ metadata }: Pick<Status, "metadata">): Progress | null {
  const { step, total_steps: total } = metadata;
  if (typeof step !== "number" || typeof total !== "number") return null;
  if (!Number.isFinite(step) || !Number.isFinite(total) || total <= 0) return null;
  return { step: Math.min(Math.max(step, 0), total), total };
}

/** Whether a status went with the run whose deletion another reports. */
export const isDeletedBy = (status: Status, deletion: RunDeletion): boolean => status.run === deletion.run && status.sequence < deletion.sequence;

/** Of a run's event. The others are on the run's card, or of no interest to a person. */
const eventDetails = ["title", "user", "value", "state"];

/** The rest of the metadata as short words, at most `limit` of them. */
export function detailsOf({ metadata, run }: Pick<Status, "metadata" | "run">, limit: number): readonly [string, string][] {
  return Object.entries(metadata)
    .filter(([key]) => key !== "step" && key !== "total_steps")
    .filter(([key]) => run === undefined || metadata["run_event"] === undefined || eventDetails.includes(key))
    .slice(0, limit)
    .map(([key, value]) => [shorten(key, 40), shorten(plain(value), 120)]);
}
