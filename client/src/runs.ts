// Runs for pages: follow one, list them, cancel and answer. It needs no framework, and works
// with a client on any transport.

import { check, checkCallbacks, checkSignal } from "./checks.ts";
import type { Client } from "./client.ts";
import { deferred } from "./deferred.ts";
import type { StatuswireError } from "./errors.ts";
import { callSafely } from "./events.ts";
import { type RunCallbacks, RunFollower, type RunView } from "./runs/follower.ts";
import { checkId } from "./runs/ids.ts";
import { RunList, type RunsOptions, type RunsView } from "./runs/list.ts";
import { type ListOptions, type RunPage, RunRequests } from "./runs/requests.ts";
import type { Run } from "./runs/run.ts";
import type { Tracker } from "./runs/tracker.ts";
import type { Standing } from "./stores/following.ts";

export type { RunErrorCode } from "./runs/codes.ts";
export {
  type Answer,
  type FailedAttempt,
  hasEnded,
  isDeletion,
  type Question,
  type Run,
  type RunState,
  type RunSummary,
  type StepCounts,
} from "./runs/run.ts";
export type { ListOptions, RunCallbacks, RunPage, RunsOptions, RunsView, RunView };

export interface LiveOptions<View> {
  /** Called after each change. */
  readonly onChange?: (view: View) => void;
  /** Stops it. */
  readonly signal?: AbortSignal;
  /**
   * Stays `waiting` for a missing conversation without a time limit. Otherwise it is `ended` after
   * seven seconds, and resumes when access arrives unless `closed` is in use. Default: true for a
   * follower with `onReset`, else false.
   */
  readonly waitForAccess?: boolean;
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
  get(id: string | number, options?: { readonly parts?: boolean }): Promise<Run>;
  /** One page of runs, newest first. */
  list(options?: ListOptions): Promise<RunPage>;
  /** Asks the worker to cancel the run. Asking twice is harmless. */
  cancel(id: string | number): Promise<void>;
  /**
   * Answers a question. The first valid answer wins; later ones reject with the code `question_closed`.
   * So does an answer to a question that was asked after `attempt`, the attempt that the user saw.
   * The default is the one that `get` or `follow` of this object last gave for the run.
   */
  answer(
    id: string | number,
    question: string | number,
    value: unknown,
    options?: { readonly attempt?: number | undefined },
  ): Promise<void>;
  /**
   * Follows a run, without a gap or a duplicate. The stored text is downloaded once. After an end,
   * `closed` resolves, but a restart, a deletion or lost access is still reported until you stop it.
   */
  follow(id: string | number, options?: LiveOptions<RunView> & RunCallbacks): Live<RunView>;
  /** Keeps a list of the newest runs up to date. */
  watch(options?: LiveOptions<RunsView> & RunsOptions): Live<RunsView>;
}

/** The runs of a conversation. Nothing is sent yet. Throws a RequestError for an invalid id. */
export function runsOf(client: Client, conversation: string): Runs {
  check("client", client ?? null, typeof client?.request === "function", "the result of createClient or connect");
  const requests = new RunRequests(client, conversation);
  const host = { client, lingering: new Map() };
  const attempts = new Map<string, number>(); // as last given to the application, by run
  return {
    async get(id, { parts = true } = {}) {
      const { run } = await requests.get(id, parts);
      attempts.set(run.id, run.attempt);
      return run;
    },
    list: (options = {}) => requests.list(options),
    cancel: (id) => requests.cancel(id),
    answer: async (id, question, value, { attempt } = {}) =>
      requests.answer(id, question, value, attempt ?? attempts.get(checkId("run", id))),
    follow(id, options = {}) {
      checkCallbacks({ onText: options.onText, onReset: options.onReset, onStatus: options.onStatus });
      return liveOf(
        (changed) => {
          const onChange = (): void => {
            const { run } = follower.view;
            if (run) attempts.set(run.id, run.attempt);
            const isKept = options.signal || (options.onReset && !follower.isFinal);
            if (follower.isDormant && !isKept) limitDormant(client, follower);
            changed();
          };
          const follower: RunFollower = new RunFollower(host, conversation, id, onChange, options);
          follower.outlivesEnd = Boolean(options.onChange ?? options.onReset); // the page can be told of a loss
          return follower;
        },
        options,
        options.onReset !== undefined,
      );
    },
    watch: (options = {}) => liveOf((changed) => new RunList(host, conversation, options, changed), options, false),
  };
}

const maxAwaitingRetry = 10;
const maxFinal = 100;
const dormant = new WeakMap<Client, RunFollower[]>();

/** Applications need not stop a follower after its end, so those must not pile up. */
function limitDormant(client: Client, follower: RunFollower): void {
  const all = [...(dormant.get(client) ?? []).filter((other) => other.isDormant && other !== follower), follower];
  const alike = all.filter(({ isFinal }) => isFinal === follower.isFinal);
  if (alike.length > (follower.isFinal ? maxFinal : maxAwaitingRetry)) alike[0]?.stop();
  dormant.set(client, all);
}

function liveOf<View extends Standing>(
  make: (changed: () => void) => Tracker & { readonly view: View },
  options: LiveOptions<View>,
  waitsByDefault: boolean,
): Live<View> {
  const { onChange, signal, waitForAccess = waitsByDefault } = options;
  check("waitForAccess", waitForAccess, typeof waitForAccess === "boolean", "a boolean");
  checkCallbacks({ onChange });
  checkSignal(signal);
  const closed = deferred<StatuswireError | undefined>();
  let isAwaited = false;
  const update = (): void => {
    // An application that gets the error from `closed` moves on, and may follow the run again.
    if (isAwaited && tracker.isOverdue) tracker.giveUp();
    current = tracker.view;
    if (current.state === "ended" && !tracker.isOverdue) closed.resolve(current.reason);
    if (current.state === "ended" && current.reason === undefined && !tracker.isDormant) {
      signal?.removeEventListener("abort", stop);
    }
  };
  const stop = (): void => {
    tracker.stop();
    update();
  };
  const tracker = make(() => {
    update();
    callSafely(() => onChange?.(current));
  });
  tracker.waitsForAccess = waitForAccess;
  let current = tracker.view;
  signal?.addEventListener("abort", stop);
  if (signal?.aborted) stop();
  else tracker.start();
  return {
    get current() {
      return current;
    },
    get closed() {
      isAwaited = true;
      if (tracker.isOverdue) update();
      return closed.promise;
    },
    stop,
  };
}
