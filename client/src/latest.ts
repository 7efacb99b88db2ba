// The latest status of each of the user's conversations, kept up to date.

import { checkCategories } from "./checks.ts";
import type { Context } from "./context.ts";
import type { Message } from "./nats/message.ts";
import { fieldsOf, type Metadata, parseJson, readStatus, type Status } from "./status.ts";
import { type Watched, Watcher, type WatchOptions } from "./watcher.ts";

/** A run that has not ended. */
export interface OpenRun {
  readonly id: string;
  /** `waiting`: for the answer to a question. */
  readonly state: "running" | "waiting";
  readonly title: string;
  /** This user may cancel it, and answer questions that have no approvers. */
  readonly canControl: boolean;
  /** True if no worker holds it. */
  readonly queued?: boolean;
  /** The step that has the newest open question. Steps are not listed themselves. */
  readonly waitingStep?: string;
  /** Whether this user may answer the newest open question. Absent if `canControl` decides that. */
  readonly canAnswer?: boolean;
}

/** What a sidebar shows of a conversation, whatever the feed's categories. */
export interface ConversationSummary {
  readonly title: string | undefined;
  /** One readable line: the open question, or else the newest status or text of a run. */
  readonly preview: string | undefined;
  /** The waiting ones first. */
  readonly runs: readonly OpenRun[];
}

export interface LatestState<M = Metadata> {
  /** By conversation id: the latest status, or undefined if there is none. A change makes a new map. */
  readonly conversations: ReadonlyMap<string, Status<M> | undefined>;
  /** By the ids in `conversations`. A summary can change while the status stays. */
  readonly summaries: ReadonlyMap<string, ConversationSummary>;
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

interface FeedEvent extends Omit<ConversationSummary, "runs"> {
  readonly type: string;
  readonly conversation: string;
  readonly subject: string;
  readonly seq: number;
  readonly status: unknown;
  readonly truncated: unknown;
  readonly runs?: readonly (Pick<OpenRun, "id" | "state" | "title" | "queued"> & {
    readonly can_control: boolean;
    readonly waiting_step?: string;
    readonly can_answer?: boolean;
  })[];
}

export class LatestWatch extends Watcher<LatestChange, LatestState> {
  readonly #categories: readonly string[] | undefined;
  #received = new Map<string, Status | undefined>();
  #summaries = new Map<string, ConversationSummary>();
  #truncated: boolean | undefined; // undefined until this subscription's initial state is complete
  #state!: LatestState; // set before the first change is reported
  readonly #view = {} as LatestState; // the application holds this object

  constructor(context: Context, options: LatestOptions) {
    super(context, options);
    this.#categories = checkCategories(options.categories);
  }

  protected view(): LatestState {
    return this.#view;
  }

  protected since(before: LatestChange | undefined): LatestChange {
    const { conversations } = this.#state;
    const old = before?.conversations;
    return {
      ...this.#state,
      updated: [...conversations.keys()].filter((id) => !old?.has(id) || old.get(id) !== conversations.get(id)),
      removed: [...(old?.keys() ?? [])].filter((id) => !conversations.has(id)),
    };
  }

  /** Only a new SUB gets the whole state. A unique subject keeps other calls and other tabs from sharing it. */
  connected(): void {
    this.context.feeds.leave(this.subject, this);
    this.subject = `latest.@${Math.random().toString(36).slice(2)}${this.#categories ? `.${this.#categories}` : ""}`;
    this.#received = new Map();
    this.#summaries = new Map();
    this.#truncated = undefined;
    this.context.feeds.listen(this.subject, this);
  }

  disconnected(): void {}

  ready(): void {}

  message(message: Message): void {
    const {
      type,
      conversation: id,
      subject,
      seq,
      status,
      truncated,
      title,
      preview,
      runs = [],
    } = fieldsOf(parseJson(message.string())) as unknown as FeedEvent;
    if (type === "status") {
      this.#received.set(id, readStatus(subject, seq, status, {}, { snapshot: this.#truncated === undefined }));
    }
    if (type === "empty") this.#received.set(id, undefined);
    if (type === "status" || type === "empty" || type === "changed") {
      const open = runs.map(
        ({ can_control: canControl, waiting_step: waitingStep, can_answer: canAnswer, ...run }) => ({
          ...run,
          canControl,
          ...(waitingStep && { waitingStep }),
          ...(canAnswer !== undefined && { canAnswer }),
        }),
      );
      this.#summaries.set(id, { title, preview, runs: open });
    }
    if (type === "removed") for (const map of [this.#received, this.#summaries]) map.delete(id);
    if (type === "ready") this.#truncated = truncated === true;
    if (this.#truncated === undefined) return;
    this.attempt = 0;
    this.#state = {
      conversations: new Map(this.#received),
      summaries: new Map(this.#summaries),
      truncated: this.#truncated,
    };
    Object.assign(this.#view, this.#state);
    this.tell();
  }
}
