// One agent's side of a conversation: which turn it shows, its own request, and Stop.

import type { BaseEvent, Message, RunAgentInput } from "@ag-ui/client";
import { concatMap, defer, fromEvent, type Observable, takeUntil } from "rxjs";
import type { Client } from "../client.ts";
import { throwIfAborted } from "../deferred.ts";
import { hasEnded, type Run } from "../runs/run.ts";
import { cancelOnceStarted, cancelRun } from "../turns/cancel.ts";
import { awaitAnswers, carryOut } from "../turns/decision.ts";
import { TurnFollower, type TurnsView } from "../turns/follower.ts";
import { requestTurn } from "../turns/request.ts";
import { approvalRunOf, inputOf, mustReload, newRunId, previewPart, refusalOf, turnLabel } from "../turns/turn.ts";
import { agUiFormat } from "./format.ts";
import { answerInterrupts, isWithdrawn } from "./interrupts.ts";
import { defaultTurns, play } from "./playback.ts";
import { isOver } from "./reader.ts";

/** What an agent hands to `send`. Pass all three on to `streamAgUi`. */
export interface AgUiRequest {
  readonly input: RunAgentInput;
  /** The id for the turn's run. */
  readonly runId: string;
  /** The newest turn that the user has seen. */
  readonly after: string | null;
}

export interface ThreadOptions {
  readonly client: Client;
  /**
   * Asks the application's back end for the next turn, and returns when it has agreed.
   * `runAgent` rejects with what it throws.
   */
  readonly send: (request: AgUiRequest) => Promise<unknown>;
  /**
   * How many stored turns to load, 1 to 100. Default 10, or fewer if they exceed 4 MB.
   * Only activity messages need more than the newest.
   */
  readonly turns?: number | undefined;
  /** `runAgent` rejects when the run does not start for so long after `send`. Default an hour. */
  readonly silenceMillis?: number | undefined;
}

/** The id of the turn that an agent's messages show, and how much of it. */
export interface Shown {
  id?: string;
  version?: string;
  /** They also have a message that was refused. */
  hasUnsent?: boolean | undefined;
  /** They may lack turns that have expired. */
  isStale?: boolean;
  /** The id of a turn that was requested, and had not started when the thread was closed. */
  requested?: string | undefined;
}

const quietEnd = (): Error => Object.assign(new Error("the request has ended"), { name: "AbortError" });

/** Changes whenever a turn that was played to its end must be played again. A stopped one may still grow. */
function versionOf(turn: Run, view: TurnsView): string {
  const length = Object.entries(turn.parts).reduce(
    (sum, [part, text]) => sum + (part === previewPart ? 0 : text.length),
    0,
  );
  return JSON.stringify([turn.id, turn.attempt, isOver(turn) && [length, isWithdrawn(view)]]);
}

export class Thread {
  readonly turns: TurnFollower;
  readonly shown: Shown;
  readonly #options: ThreadOptions;
  readonly #closed = new AbortController();
  readonly #stopped = new Set<string>(); // runs
  /** Set until its turn has started. */
  #own: { readonly runId: string; readonly left: AbortController; isSent: boolean } | undefined;
  #cancelling: Promise<unknown> = Promise.resolve();
  #deletions = 0; // those that the agent has applied

  constructor(options: ThreadOptions, conversation: string, shown: Shown) {
    this.#options = options;
    this.shown = shown;
    this.turns = new TurnFollower({ client: options.client, lingering: new Map() }, conversation, {
      format: agUiFormat,
      seen: shown.id,
      ...(options.turns === undefined ? defaultTurns : { limit: options.turns }),
    });
    this.turns.start();
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  /** Of the stored thread. Undefined while there is none to play. */
  get version(): string | undefined {
    const { view } = this.turns;
    const turn = view.turns.at(-1);
    return view.isLoading || view.state === "ended" ? undefined : turn && versionOf(turn, view);
  }

  /** Whether the stored thread differs from what has been played. */
  get isBehind(): boolean {
    return (this.version ?? this.shown.version) !== this.shown.version;
  }

  /** True once after a deletion or a loss of access. The agent must then drop what it shows. */
  takeDeletion(): boolean {
    const deletions = this.turns.losses + this.turns.deletedTurns;
    if (this.#deletions === deletions) return false;
    this.#deletions = deletions;
    delete this.shown.id;
    delete this.shown.version;
    delete this.shown.isStale;
    return true;
  }

  /** Ends the streams. That cancels nothing, and a `decision` is still sent until its turn has begun. */
  close(decision?: RunAgentInput): void {
    if (this.isClosed) return;
    this.#closed.abort(quietEnd());
    this.#own?.left.abort(quietEnd());
    if (this.#own?.isSent) this.shown.requested = this.#own.runId;
    this.shown.isStale = this.#isStale;
    if (decision === undefined || this.shown.isStale) this.turns.stop();
    else void this.#finish(decision);
  }

  async #finish(decision: RunAgentInput): Promise<void> {
    const input = await answerInterrupts(this.turns, decision).catch(() => decision);
    await awaitAnswers(this.turns);
    await carryOut(this.turns, (turn) => this.#options.send({ input, ...turn }), this.#startMillis);
  }

  get #startMillis(): number {
    return Math.min(this.#options.silenceMillis ?? 3_600_000, 2 ** 31 - 1);
  }

  get #isStale(): boolean {
    return this.shown.isStale === true || this.turns.mayHaveMissed;
  }

  /** Resolves when the stored turns are there and a Stop has arrived. Rejects while a turn is open. */
  async admit(): Promise<void> {
    await this.#cancelling;
    await this.turns.until(({ isLoading }) => !isLoading, this.#closed.signal);
    throwIfAborted(this.#closed.signal);
    const { newest } = this.turns.view;
    if (newest !== undefined && !isOver(newest) && !this.#stopped.has(newest.id)) throw refusalOf("turn_in_progress");
  }

  connect(messages: readonly Message[], own?: string): Observable<BaseEvent> {
    this.shown.hasUnsent &&= own !== undefined;
    const onPlayed = (turn: Run, view: TurnsView): void => {
      Object.assign(this.shown, { id: turn.id, version: versionOf(turn, view) });
      // A message that could not be stored, such as one that is too large, would fail every later turn too.
      if (turn.id === own && hasEnded(turn.state) && inputOf(turn) === undefined) this.shown.hasUnsent = true;
    };
    return defer(() => (this.isClosed ? [] : play(this.turns, { own, messages, onPlayed }))).pipe(
      takeUntil(fromEvent(this.#closed.signal, "abort")),
    );
  }

  /** Asks for the next turn, and plays it. An `AbortError` ends the run of an AG-UI agent without an error. */
  run(input: RunAgentInput): Observable<BaseEvent> {
    return defer(() => this.#request(input)).pipe(concatMap((runId) => this.connect(input.messages, runId)));
  }

  /** Cancels the open turn, whoever asked for it; otherwise this agent's request, or the open interrupts. */
  async cancel(): Promise<void> {
    const own = this.#own;
    const requested = own?.isSent ? own.runId : this.shown.requested;
    this.shown.requested = undefined;
    if (requested !== undefined) cancelOnceStarted(this.#options.client, this.turns.requests.conversation, requested);
    own?.left.abort(quietEnd());
    const cancelling = this.#cancelOpen();
    this.#cancelling = cancelling.catch(() => {});
    await cancelling;
  }

  async #cancelOpen(): Promise<void> {
    if (this.turns.view.isLoading) await this.turns.until(({ isLoading }) => !isLoading, this.#closed.signal);
    const id = openRunOf(this.turns.view);
    if (id === undefined) return;
    const refusal = await cancelRun(this.#options.client, this.turns.requests.conversation, id);
    if (refusal !== undefined) throw refusal;
    this.#stopped.add(id);
  }

  /** Each turn holds the whole thread, so a stored one makes up for those that were missed. */
  async #recover(signal: AbortSignal): Promise<void> {
    const { runs } = await this.turns.requests.list({ exclusive: turnLabel, limit: 1 }, signal);
    const turn = this.turns.view.turns.at(-1);
    if (turn === undefined || turn.id !== runs[0]?.id || inputOf(turn) === undefined) throw mustReload();
    this.shown.isStale = false;
    this.turns.mayHaveMissed = false;
  }

  async #request(given: RunAgentInput): Promise<string> {
    const { send } = this.#options;
    const own = (this.#own = { runId: newRunId(), left: new AbortController(), isSent: false as boolean });
    const { runId } = own;
    const deletions = this.turns.losses + this.turns.deletedTurns;
    try {
      await this.turns.confirm(own.left.signal);
      await this.admit();
      // The input still has what was deleted.
      if (deletions !== this.turns.losses + this.turns.deletedTurns) throw refusalOf("turn_outdated");
      if (this.#isStale) await this.#recover(own.left.signal);
      const { turns, newest } = this.turns.view;
      // The newest turn may have another format, and the one that is shown may have expired.
      if (turns.length > 0 && turns.at(-1)?.id !== this.shown.id) throw refusalOf("turn_outdated");
      const after = newest?.id ?? null;
      const input = await answerInterrupts(this.turns, given);
      const start = async (): Promise<unknown> => ((own.isSent = true), send({ input, runId, after }));
      await requestTurn(this.turns, {
        runId,
        after,
        hasDecisions: Boolean(input.resume?.length),
        send: start,
        startMillis: this.#startMillis,
        signal: own.left.signal,
        stopped: this.#stopped,
      });
      return runId;
    } finally {
      if (this.#own === own) this.#own = undefined;
    }
  }
}

/** The id of the last turn while it is open, and after that of the run with its open questions. */
function openRunOf({ turns, approvals }: TurnsView): string | undefined {
  const turn = turns.at(-1);
  if (turn !== undefined && !hasEnded(turn.state)) return turn.id;
  // The follower may not have the questions yet.
  if (approvals === undefined) return turn && approvalRunOf(turn);
  return hasEnded(approvals.state) ? undefined : approvals.id;
}
