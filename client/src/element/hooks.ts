// The page's own functions. A framework sets new ones with each render, so a change only redraws.

import { callSafely } from "../events.ts";
import type { RunSummary } from "../runs/run.ts";

/** A button that the page adds to a run. */
export interface RunAction {
  readonly label: string;
  /** The button is disabled until a returned promise settles. An error is shown below the run. */
  readonly onClick: () => unknown;
}

export class Hooks {
  actions: ((run: RunSummary) => readonly RunAction[] | undefined) | undefined;
  userName: ((id: string) => string | undefined) | undefined;
  /** What draws each card. */
  readonly listeners = new Set<() => void>();

  redraw(): void {
    queueMicrotask(() => this.listeners.forEach((draw) => draw()));
  }

  actionsOf(run: RunSummary): readonly RunAction[] {
    let actions: readonly RunAction[] = [];
    callSafely(() => void (actions = (this.actions?.(run) || []).filter(Boolean)));
    return actions;
  }

  readonly nameOf = (id: string): string => {
    let name: unknown;
    callSafely(() => void (name = this.userName?.(id)));
    return (typeof name === "string" && name) || id;
  };
}
