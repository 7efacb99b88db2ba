// What all views of one element have in common.

import type { RunRequests } from "../runs/requests.ts";
import type { Site } from "../stores/site.ts";
import type { Store } from "../stores/store.ts";
import type { Emit } from "./events.ts";
import type { Hooks } from "./hooks.ts";
import type { Settings } from "./settings.ts";

export type RunRequest = (runs: RunRequests) => Promise<void>;

export interface Scene extends Settings {
  readonly site: Site;
  readonly hooks: Hooks;
  readonly emit: Emit;
  /** Sends an answer or a cancel. Rejects, and sends nothing, unless the user is still the one who saw the run. */
  readonly send: (request: RunRequest) => Promise<void>;
}

export interface View {
  readonly element: HTMLElement;
  /** Ends its subscriptions. */
  stop(): void;
}

/** Draws a store's value after each change, and first when the caller has finished. Returns what stops it. */
export function drawEach<T>(store: Store<T>, draw: (value: T) => void): () => void {
  let isStopped = false;
  const tell = (): void => (isStopped ? undefined : draw(store.get()));
  const unsubscribe = store.subscribe(tell);
  queueMicrotask(tell);
  return () => {
    isStopped = true;
    unsubscribe();
  };
}
