// Runs for pages: follow one, list them, cancel and answer. It needs no framework, and works
// with a client on any transport.

import { check, checkCallbacks, checkSignal } from "./checks.ts";
import type { Client } from "./client.ts";
import { deferred } from "./deferred.ts";
import type { StatuswireError } from "./errors.ts";
import { callSafely } from "./events.ts";
import { type RunCallbacks, RunFollower, type RunView } from "./runs/follower.ts";
import { RunList, type RunsOptions, type RunsView } from "./runs/list.ts";
import { type ListOptions, type RunPage, RunRequests } from "./runs/requests.ts";
import type { Run } from "./runs/run.ts";
import type { Tracker } from "./runs/tracker.ts";
import type { Standing } from "./stores/following.ts";

export { type Answer, hasEnded, type Question, type Run, type RunState, type RunSummary } from "./runs/run.ts";
export type { ListOptions, RunCallbacks, RunPage, RunsOptions, RunsView, RunView };

export interface LiveOptions<View> {
  /** Called after each change. */
  readonly onChange?: (view: View) => void;
  /** Stops it. */
  readonly signal?: AbortSignal;
}

/** A value that is kept up to date, across reconnects. */
export interface Live<View> {
  /** A new object after each change. */
  readonly current: View;
  /** Resolves when it first ends: with the error, unless the run has ended or the application has stopped it. */
  readonly closed: Promise<StatuswireError | undefined>;
  stop(): void;
}

/** The runs of one conversation. A refusal is a StatuswireError with a `code` such as `run_not_found`. */
export interface Runs {
  /** The run with its whole text, or with `parts: false` without it. */
  get(id: string, options?: { readonly parts?: boolean }): Promise<Run>;
  /** One page of runs, newest first. */
  list(options?: ListOptions): Promise<RunPage>;
  /** Asks the worker to cancel the run. Asking twice is harmless. */
  cancel(id: string): Promise<void>;
  /** Answers a question. The first valid answer wins; later ones reject with the code `question_closed`. */
  answer(id: string, question: string, value: unknown): Promise<void>;
  /** Follows a run until it ends, without a gap or a duplicate. The stored text is downloaded once. */
  follow(id: string, options?: LiveOptions<RunView> & RunCallbacks): Live<RunView>;
  /** Keeps a list of the newest runs up to date. */
  watch(options?: LiveOptions<RunsView> & RunsOptions): Live<RunsView>;
}

/** The runs of a conversation. Nothing is sent yet. Throws a RequestError for an invalid id. */
export function runsOf(client: Client, conversation: string): Runs {
  check("client", client ?? null, typeof client?.request === "function", "the result of createClient or connect");
  const requests = new RunRequests(client, conversation);
  const host = { client, lingering: new Map() };
  return {
    get: async (id, { parts = true } = {}) => (await requests.get(id, parts)).run,
    list: (options = {}) => requests.list(options),
    cancel: (id) => requests.cancel(id),
    answer: (id, question, value) => requests.answer(id, question, value),
    follow(id, options = {}) {
      checkCallbacks({ onText: options.onText, onStatus: options.onStatus });
      return liveOf((changed) => new RunFollower(host, conversation, id, changed, options), options);
    },
    watch: (options = {}) => liveOf((changed) => new RunList(host, conversation, options, changed), options),
  };
}

function liveOf<View extends Standing>(make: (changed: () => void) => Tracker & { readonly view: View }, { onChange, signal }: LiveOptions<View>): Live<View> {
  checkCallbacks({ onChange });
  checkSignal(signal);
  const closed = deferred<StatuswireError | undefined>();
  const update = (): void => {
    current = tracker.view;
    if (current.state === "ended") closed.resolve(current.reason);
    if (current.state === "ended" && current.reason === undefined) signal?.removeEventListener("abort", stop);
  };
  const stop = (): void => {
    tracker.stop();
    update();
  };
  const tracker = make(() => {
    update();
    callSafely(() => onChange?.(current));
  });
  let current = tracker.view;
  signal?.addEventListener("abort", stop);
  if (signal?.aborted) stop();
  else tracker.start();
  return {
    get current() {
      return current;
    },
    closed: closed.promise,
    stop,
  };
}
