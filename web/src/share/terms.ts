// Says how long a link is valid, and when its runs may be deleted if that is earlier.

import type { Client } from "@statuswire/client";
import { runsOf, type RunSummary } from "@statuswire/client/runs";

const dateOf = (time: number): string =>
  new Date(time).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });

/** Fills the box, and returns a function that takes the runs on the page after each change. */
export function showTerms(
  box: HTMLElement,
  client: Client,
  expiry: number,
  isList: boolean,
): (runs: readonly RunSummary[]) => void {
  const show = (keptUntil = expiry): void => {
    const limit = `. ${isList ? "Runs" : "This run"} may be deleted from ${dateOf(keptUntil)} on.`;
    box.textContent = `Read-only link, valid until ${dateOf(expiry)}${keptUntil < expiry ? limit : ""}`;
  };
  show();
  const keptUntilOf = (run: RunSummary): number => run.keptUntil?.getTime() ?? Number.MAX_SAFE_INTEGER;
  let shown = "";
  return (runs) => {
    const [first] = runs.toSorted((a, b) => keptUntilOf(a) - keptUntilOf(b));
    if (!first || shown === `${first.state} ${first.id}`) return;
    // Events do not carry the date, which moves when the run ends.
    const isOutdated = first.keptUntil === undefined || (shown !== "" && keptUntilOf(first) < expiry);
    shown = `${first.state} ${first.id}`;
    if (!isOutdated) return show(keptUntilOf(first));
    runsOf(client, first.conversation).get(first.id, { parts: false }).then(
      (run) => show(keptUntilOf(run)),
      () => {}, // the element explains what is wrong
    );
  };
}
