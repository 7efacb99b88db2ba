// All that a shared chat's messages are made of: those that the application has saved, and the stored turns.

import type { UIMessage } from "ai";
import { retryMillis } from "../context.ts";
import { pause, unlessAborted } from "../deferred.ts";
import type { TurnFollower, TurnsView } from "../turns/follower.ts";
import { type Messages, Transcript } from "./transcript.ts";

export type LoadMessages<M> = (chat: { readonly chatId: string; readonly signal: AbortSignal }) => Promise<M[]>;

export interface HistoryOptions<M> {
  readonly saved: readonly M[];
  /** The application's current function, if it has one. */
  readonly loader: () => LoadMessages<M> | undefined;
  readonly onLoaded: () => void;
  /** A load has failed, and will be repeated. */
  readonly onError: (error: Error) => void;
  /** Aborted when the user leaves. */
  readonly signal: AbortSignal;
}

export class History<M extends UIMessage> {
  readonly #turns: TurnFollower;
  readonly #options: HistoryOptions<M>;
  #transcript: Transcript<M>;
  #losses = 0; // those that the transcript has applied
  #lost: Transcript<M> | undefined;
  #loading: Promise<void> | undefined;
  /** How often the saved messages have been loaded. */
  loads = 0;

  constructor(turns: TurnFollower, options: HistoryOptions<M>) {
    this.#turns = turns;
    this.#options = options;
    this.#transcript = new Transcript(options.saved);
  }

  /** Grows whenever turns are dropped because of a deletion or the end of access. */
  get deletions(): number {
    return this.#turns.losses + this.#turns.deletedTurns;
  }

  /** Whether the messages are about to be replaced. A loss does not wait for that. */
  get isLoading(): boolean {
    return this.#loading !== undefined && this.#losses === this.#turns.losses;
  }

  /** A loss also drops the saved messages. They return if the same turns do. */
  of(view: TurnsView): Promise<Messages<M>> {
    if (this.#losses !== this.#turns.losses) {
      this.#losses = this.#turns.losses;
      this.#lost ??= this.#transcript;
      this.#transcript = new Transcript<M>([]);
    }
    if (this.#lost?.hasAnyOf(view.turns)) {
      this.#transcript = this.#lost;
      this.#lost = undefined;
    }
    return this.#transcript.of(view);
  }

  /** The messages, once everything that they need has been loaded. */
  async settled(signal: AbortSignal): Promise<M[]> {
    const turns = this.#turns;
    for (;;) {
      await turns.until(({ isLoading }) => !isLoading, signal);
      if (turns.mayHaveMissed) this.load();
      await unlessAborted(this.#loading ?? Promise.resolve(), signal);
      const { messages, needsEarlier } = await this.of(turns.view);
      if (!needsEarlier || !turns.loadEarlier()) return messages;
      await turns.confirm(signal);
    }
  }

  /** Begins to load the saved messages, if the application has a function for it. */
  load(): void {
    const loadMessages = this.#options.loader();
    if (loadMessages === undefined) return;
    this.#loading ??= this.#keepTrying(loadMessages).finally(() => {
      this.#loading = undefined;
      this.#options.onLoaded();
    });
  }

  async #keepTrying(loadMessages: LoadMessages<M>): Promise<void> {
    const { signal, onError } = this.#options;
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        return await this.#read(loadMessages);
      } catch (error) {
        if (!signal.aborted) onError(error as Error);
        await pause(retryMillis(attempt, undefined), signal);
      }
    }
  }

  /** The turns come first, so a turn that is not among them had been saved before the messages were read. */
  async #read(loadMessages: LoadMessages<M>): Promise<void> {
    const turns = this.#turns;
    const { signal } = this.#options;
    if (turns.mayHaveMissed) await turns.reload(signal);
    else await turns.until(({ isLoading }) => !isLoading, signal);
    const { losses } = turns;
    this.#transcript = new Transcript(await loadMessages({ chatId: turns.requests.conversation, signal }));
    this.#losses = losses;
    this.#lost = undefined;
    this.loads++;
  }
}
