// The latest status of each of the user's conversations, kept up to date.

import { checkCategories } from "./checks.ts";
import type { Context } from "./context.ts";
import type { Message } from "./nats/message.ts";
import { fieldsOf, type Metadata, parseJson, readStatus, type Status } from "./status.ts";
import { type Watched, Watcher, type WatchOptions } from "./watcher.ts";

export interface LatestState<M = Metadata> {
  /** By conversation id: the latest status, or undefined if there is none. A change makes a new map. */
  readonly conversations: ReadonlyMap<string, Status<M> | undefined>;
  /** The user has more conversations than the server's `limits.latest`. */
  readonly truncated: boolean;
}

export interface LatestChange<M = Metadata> extends LatestState<M> {
  /** Ids of the conversations that are new or have another status. After a reconnect: all that have a status. */
  readonly updated: readonly string[];
  /** Ids of the conversations that have left the feed. */
  readonly removed: readonly string[];
}

export interface LatestOptions<M = Metadata> extends WatchOptions<LatestChange<M>> {
  /** Only statuses of these categories count. Default all. */
  readonly categories?: readonly string[] | undefined;
}

/** Iterating yields the current state at once, then each change. A slow consumer gets several changes as one. */
export interface LatestFeed<M = Metadata> extends LatestState<M>, Watched<LatestChange<M>> {}

export class LatestWatch extends Watcher<LatestChange, LatestState> {
  readonly #categories: readonly string[] | undefined;
  #received = new Map<string, Status | undefined>();
  #truncated: boolean | undefined; // undefined until this subscription's initial state is complete
  readonly #state = { conversations: this.#received, truncated: false }; // the application holds this object

  constructor(context: Context, options: LatestOptions) {
    super(context, options);
    this.#categories = checkCategories(options.categories);
  }

  protected view(): LatestState {
    return this.#state;
  }

  protected since(before: LatestChange | undefined): LatestChange {
    const { conversations, truncated } = this.#state;
    const old = before?.conversations;
    return {
      conversations,
      truncated,
      updated: [...conversations.keys()].filter((id) => !old?.has(id) || old.get(id) !== conversations.get(id)),
      removed: [...(old?.keys() ?? [])].filter((id) => !conversations.has(id)),
    };
  }

  /** Only a new SUB gets the whole state. A unique subject keeps other calls and other tabs from sharing it. */
  connected(): void {
    this.context.feeds.leave(this.subject, this);
    this.subject = `latest.@${Math.random().toString(36).slice(2)}${this.#categories ? `.${this.#categories}` : ""}`;
    this.#received = new Map();
    this.#truncated = undefined;
    this.context.feeds.listen(this.subject, this);
  }

  disconnected(): void {}

  ready(): void {}

  message(message: Message): void {
    const { type, conversation, subject, seq, status, truncated } = fieldsOf(parseJson(message.string()));
    const id = conversation as string;
    if (type === "status") this.#received.set(id, readStatus(subject as string, seq as number, status, {}, { snapshot: this.#truncated === undefined }));
    if (type === "empty") this.#received.set(id, undefined);
    if (type === "removed") this.#received.delete(id);
    if (type === "ready") this.#truncated = truncated === true;
    if (this.#truncated === undefined) return;
    this.attempt = 0;
    this.#state.conversations = new Map(this.#received);
    this.#state.truncated = this.#truncated;
    this.tell();
  }
}
