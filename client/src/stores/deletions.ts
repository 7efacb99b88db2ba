// Remembers the deletions of runs and of their conversation, because deleted statuses can arrive later: in
// another category, or in a history that was requested before.

import { isDeletion } from "../runs/run.ts";
import type { Status } from "../status.ts";

/** More than a run with all its steps. */
const maxRuns = 2_000;

export class Deletions {
  readonly #sequences = new Map<string | undefined, number>(); // of the event, by run
  /** The conversation was deleted up to this sequence. */
  upTo = 0;

  /** True if the status reports a deletion. */
  note(status: Status<unknown>): boolean {
    if (!isDeletion(status) || this.covers(status)) return false;
    this.#sequences.set(status.run, status.sequence);
    if (this.#sequences.size > maxRuns) this.#sequences.delete(this.#sequences.keys().next().value);
    return true;
  }

  /** Whether the status was deleted with its run or its conversation. */
  covers({ run, sequence }: Status<unknown>): boolean {
    return sequence <= this.upTo || sequence < (this.#sequences.get(run) ?? 0);
  }
}
