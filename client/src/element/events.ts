// The element's DOM events.

import { hasEnded, type Question, type Run, type RunSummary } from "../runs/run.ts";

/** The `detail` of each event. All of them bubble. */
export interface RunEventDetails {
  /** The run or the list has loaded or changed. An element with `run` has one entry, or none. */
  "statuswire-change": { readonly runs: readonly RunSummary[] };
  /** A run has ended. `initial` is true if it had ended before the element loaded it, which a list does not report. */
  "statuswire-end": { readonly run: RunSummary; readonly initial: boolean };
  /** An open question has appeared. */
  "statuswire-question": { readonly run: Run; readonly question: Question };
  /** The user has chosen Cancel. `preventDefault()` keeps the request from being sent. */
  "statuswire-cancel": { readonly run: Run };
  /** The user has chosen an answer. `preventDefault()` keeps it from being sent. */
  "statuswire-answer": { readonly run: Run; readonly question: Question; readonly value: string };
  /** The element shows a problem of its own. A run's failure is not one. */
  "statuswire-error": { readonly error: Error };
}

export type RunEventMap = { [Type in keyof RunEventDetails]: CustomEvent<RunEventDetails[Type]> };

/** Returns false if a listener has called `preventDefault()`. */
export type Emit = <Type extends keyof RunEventDetails>(type: Type, detail: RunEventDetails[Type]) => boolean;

/** Returns what to call with each new value of the run or the list. */
export function makeReporter(emit: Emit, isList: boolean): (runs: readonly RunSummary[]) => void {
  let before: readonly RunSummary[] | undefined;
  // A failed run can be retried or cancelled, and then ends once more.
  const endOf = ({ id, attempt, state }: RunSummary): string => JSON.stringify([id, attempt, state]);
  return (runs) => {
    const known = before;
    if (known?.length === runs.length && runs.every((run, i) => run === known[i])) return;
    before = runs;
    emit("statuswire-change", { runs });
    if (isList && !known) return;
    const ends = new Set(known?.map(endOf));
    const ids = new Set(known?.map(({ id }) => id));
    // Older runs enter a list at its end, when it grows or a run is deleted.
    const lastKnown = runs.findLastIndex(({ id }) => ids.has(id));
    for (const run of lastKnown < 0 ? runs : runs.slice(0, lastKnown + 1)) {
      if (hasEnded(run.state) && !ends.has(endOf(run))) emit("statuswire-end", { run, initial: !known });
    }
  };
}
