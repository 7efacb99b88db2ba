// When a job's steps have a bar, and how full it is. Pure.

import type { RunSummary } from "../runs/run.ts";

/** Whether the steps were queued in advance. A job that creates each step when its turn comes has no known total. */
export function arePlanned(steps: readonly RunSummary[]): boolean {
  const [previous, last] = steps.slice(-2);
  if (!previous || !last) return false;
  const awaitsFirstWorker = last.queued === true && last.rev === 1;
  const wasQueued = awaitsFirstWorker || last.takenAt !== undefined;
  return wasQueued && +last.startedAt < +(previous.endedAt ?? Infinity);
}

/** Keeps a bar from going back within an attempt, when a step fails, begins again or is added. */
export class JobBar {
  #attempt = 0;
  #highest = 0;

  /** Returns the fraction to show, or undefined if a full bar has turned out to be wrong. */
  advance(attempt: number, fraction: number): number | undefined {
    this.#highest = attempt === this.#attempt ? Math.max(this.#highest, fraction) : fraction;
    this.#attempt = attempt;
    return this.#highest >= 1 && fraction < 1 ? undefined : this.#highest;
  }
}
