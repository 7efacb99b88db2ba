// Who is present, kept up to date: the roster with its hands.

import type { Context } from "./context.ts";
import type { StatuswireError } from "./errors.ts";
import type { Message } from "./nats/message.ts";
import { difference, type Member, readChange, readMembers, Roster } from "./presence.ts";
import { fieldsOf, parseJson } from "./status.ts";
import { Watcher } from "./watcher.ts";

/** The list as it is, and what is new in it. */
export interface PresenceChange {
  /** In the order of arrival. */
  readonly members: readonly Member[];
  readonly joined: readonly Member[];
  readonly left: readonly Member[];
}

export interface PresenceOptions {
  /** Called with each change. */
  readonly onChange?: (change: PresenceChange) => void;
  /** Called at the end, with an error if it is not the application that wanted it. */
  readonly onEnd?: (error: StatuswireError | undefined) => void;
  /** Ends it. */
  readonly signal?: AbortSignal;
}

/**
 * Who is present in a conversation. Iterating gives the list at once and then
 * whenever it has changed; who is slow misses steps between, and has the list as
 * it is in the end.
 */
export interface Presence extends AsyncIterable<PresenceChange>, AsyncDisposable {
  readonly conversation: string;
  readonly members: readonly Member[];
  /** There are more than the server has named. */
  readonly truncated: boolean;
  /** Resolves at the end, with an error if it is not the application that wanted it. */
  readonly closed: Promise<StatuswireError | undefined>;
  unsubscribe(): void;
}

type PresenceView = Pick<Presence, "conversation" | "members" | "truncated">;

export class PresenceWatch extends Watcher<PresenceChange, PresenceView> {
  readonly conversation: string;
  readonly #roster = new Roster();
  #isReady = false;
  #asking = false;
  #askAgain = false;

  constructor(context: Context, conversation: string, options: PresenceOptions) {
    super(context, options);
    this.conversation = conversation;
    this.subject = `presence.${conversation}`;
  }

  protected view(): PresenceView {
    const roster = this.#roster;
    return {
      conversation: this.conversation,
      get members() {
        return roster.members;
      },
      get truncated() {
        return roster.truncated;
      },
    };
  }

  protected since(before: PresenceChange | undefined): PresenceChange {
    const { members } = this.#roster;
    return { members, ...difference(before?.members ?? [], members) };
  }

  // Of the connection.

  connected(): void {
    this.context.feeds.listen(this.subject, this);
  }

  disconnected(): void {
    this.#isReady = false;
    this.attempt = 0;
    this.#roster.interrupted();
  }

  // Of the feed.

  ready(): void {
    this.#isReady = true;
    void this.#ask();
  }

  message(message: Message): void {
    const change = readChange(parseJson(message.string()));
    if (change === undefined) return;
    if (this.#roster.changed(change)) void this.#ask();
    if (this.told) this.#tell();
  }

  override refused(subject: string, error: StatuswireError): void {
    this.#isReady = false;
    super.refused(subject, error);
  }

  /** Asks for the whole list; once more if that is wanted while it is on its way. */
  async #ask(): Promise<void> {
    this.#askAgain = true;
    if (this.#asking) return;
    this.#asking = true;
    try {
      while (this.#askAgain && this.#isReady && this.ended === undefined) {
        this.#askAgain = false;
        await this.#askOnce();
      }
    } finally {
      this.#asking = false;
    }
  }

  async #askOnce(): Promise<void> {
    const { link, requests } = this.context;
    const { wire } = link;
    if (!wire) return;
    this.#roster.asked();
    try {
      const answer = await requests.json(wire, `edge.${this.conversation}.presence`, "", this.options.signal);
      if (wire !== link.wire || this.ended !== undefined) return;
      const { members, truncated } = fieldsOf(answer);
      this.#roster.answered(readMembers(members), truncated === true);
      this.attempt = 0;
      this.#tell();
    } catch (error) {
      // Refused meanwhile, it is asked for when it is subscribed to again.
      if (wire === link.wire && this.#isReady) this.retry(error as StatuswireError, () => void this.#ask());
    }
  }

  #tell(): void {
    const { members } = this.#roster;
    if (!isSame(members, this.told?.members ?? []) || members.length === 0) this.tell();
  }
}

function isSame(a: readonly Member[], b: readonly Member[]): boolean {
  return a.length === b.length && a.every(({ user, connections }, i) => user === b[i]?.user && connections === b[i].connections);
}
