// A change of what a subscription hears. The subjects are listened to beside those of
// before until the server has all of them; then the subscription takes them over. So
// what it hears already goes on, also while a limit has the new ones wait.

import { againOf, type Context, retryMillis } from "./context.ts";
import type { StatuswireError } from "./errors.ts";
import type { Listener } from "./feeds.ts";
import { join } from "./join.ts";
import type { Message } from "./nats/message.ts";

/** Who made the change, and is told what becomes of it. */
export interface Changing {
  /** The server has all of it. These messages came meanwhile, the subscription may have had some. */
  changed(early: readonly Message[]): void;
  /** It waits for this reason; undefined when it goes on. */
  waits(error: StatuswireError | undefined): void;
  /** It is refused for good. */
  failed(error: StatuswireError): void;
}

export class Change implements Listener {
  readonly categories: readonly string[] | undefined;
  readonly subjects: readonly string[];
  readonly #context: Context;
  readonly #conversation: string;
  readonly #maker: Changing;
  readonly #awaited = new Set<string>();
  #unchecked: boolean; // the conversation may not have all of the categories
  #early: Message[] = [];
  #attempt = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isOpen = false; // on its way to the server: not while it waits, and not at its end

  constructor(context: Context, conversation: string, categories: readonly string[] | undefined, unchecked: boolean, maker: Changing) {
    this.categories = categories;
    this.subjects = subjectsOf(conversation, categories);
    this.#context = context;
    this.#conversation = conversation;
    this.#unchecked = unchecked;
    this.#maker = maker;
  }

  /** Begins, with each connection anew. */
  connected(): void {
    clearTimeout(this.#timer);
    this.#maker.waits(undefined);
    this.#isOpen = true;
    this.#early = [];
    for (const subject of this.subjects) this.#awaited.add(subject);
    for (const subject of this.subjects) this.#context.feeds.listen(subject, this);
    if (this.#unchecked) void this.#check();
  }

  disconnected(): void {
    this.#isOpen = false;
    clearTimeout(this.#timer);
    this.#maker.waits(undefined);
  }

  end(): void {
    this.#isOpen = false;
    clearTimeout(this.#timer);
    for (const subject of this.subjects) this.#context.feeds.leave(subject, this);
  }

  // Of the feeds.

  ready(subject: string): void {
    this.#awaited.delete(subject);
    this.#finish();
  }

  message(message: Message): void {
    if (this.#isOpen) this.#early.push(message);
  }

  refused(_subject: string, error: StatuswireError): void {
    this.#fail(error);
  }

  /** Nothing would ever come of a category that the conversation does not have. */
  async #check(): Promise<void> {
    const { link, requests } = this.#context;
    const { wire } = link;
    if (!wire) return;
    try {
      await join(requests, wire, this.#conversation, this.categories);
      this.#unchecked = false;
      this.#finish();
    } catch (error) {
      if (wire === link.wire) this.#fail(error as StatuswireError);
    }
  }

  #finish(): void {
    if (this.#isOpen && this.#awaited.size === 0 && !this.#unchecked) this.#maker.changed(this.#early);
  }

  #fail(error: StatuswireError): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    if (againOf(error) !== "always") {
      this.#maker.failed(error);
      return;
    }
    this.#maker.waits(error);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.connected(), retryMillis(this.#attempt++, error.retryAfterMillis));
  }
}

/** What is subscribed to for these categories, or for all. */
export const subjectsOf = (conversation: string, categories: readonly string[] = ["*"]): readonly string[] =>
  categories.map((category) => `status.${conversation}.${category}`);
