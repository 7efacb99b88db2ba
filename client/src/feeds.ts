// The subscriptions on the wire: one for each subject, shared by all who listen,
// as the server counts them, and as its refusals name the subject alone.
//
// Each change counts against a limit of the server, and people take back what they
// have clicked. So a subscription that nobody listens to any more lingers, and those
// that are not needed end together, which is one change. Meanwhile a conversation's
// wildcard serves who listens to one of its categories:
//
//   listened to    status.c.*   ──▶ status.c.tool   ──▶ status.c.tool
//   on the wire    status.c.*       status.c.*          status.c.tool   (after a while)
//
// People also return to conversations. Before those that they have left are ended, the
// server is told of them: it no longer counts the user as present there, and says which
// ones to keep (docs/reference/protocol.md, gateway.subscriptions).

import { LimitError, type StatuswireError } from "./errors.ts";
import type { Message } from "./nats/message.ts";
import type { Wire } from "./nats/wire.ts";
import type { Pacer } from "./pacer.ts";
import { commonPosition } from "./position.ts";
import type { Place } from "./recovery.ts";
import type { PrepareRemedy, Remedy, Requests } from "./request.ts";
import { fieldsOf } from "./status.ts";

export interface Listener {
  /** The place from which a new SUB should resume, if any. */
  readonly resumeFrom?: Place | undefined;
  /** The SUB has taken effect: everything that is published from now on arrives. If `resumed`, so does everything after `resumeFrom`, which is valid in `epoch` too. */
  ready(subject: string, resumed?: boolean, epoch?: string): void;
  message(message: Message): void;
  /** The server has refused or ended it; nobody listens any more. */
  refused(subject: string, error: StatuswireError): void;
}

interface Feed {
  /** None while it lingers. */
  readonly listeners: Set<Listener>;
  /** Once its SUB was sent. Who listens without one is served by the wildcard, or soon has one. */
  unsubscribe: (() => void) | undefined;
  ready: boolean;
  /** The listeners whose place the last SUB carried, unless the server has declined it. */
  resumed?: readonly Listener[];
  /** The later epoch in which the server has resumed them. */
  epoch?: string | undefined;
  /** For a refusal of its SUB. Each new listener brings another, and so does a reconnect after it was heard. */
  remedy?: Remedy | undefined;
  /** Its SUB waits for a new token. */
  isHeld?: boolean;
}

/** How long it lingers after somebody has come or gone. */
const lingerMillis = 2_500;

/** The categories that a connection may have in one conversation by default: what lingers must not take another's place. */
const roomy = 10;

/** When a SUB that the wildcard stands in for is tried again, unless the server says it. */
const patienceMillis = 60_000;

/** How often the server is asked whether kept conversations can be ended. */
const keepMillis = 10_000;

/** The status code with which the server declines the position of a SUB. */
const notResumed = 409;
/** The status code with which it resumes a position of an earlier epoch. */
const newEpoch = 205;

const conversationOf = (subject: string): string | undefined => subject.split(".")[1];
const wildcardOf = (subject: string): string => subject.replace(/[^.]+$/, "*");

export class Feeds {
  readonly #pacer: Pacer;
  readonly #requests: Requests | undefined;
  readonly #prepareRemedy: PrepareRemedy | undefined;
  readonly #feeds = new Map<string, Feed>();
  /** The conversations that were last reported as left, oldest first. Undefined if this connection keeps none. */
  #away: readonly unknown[] | undefined;
  /** Those that were heard when the connection ended. */
  readonly #interrupted: Feed[] = [];
  #wire: Wire | undefined;
  #working = false;
  #again = false; // somebody has come, or another connection, while it works
  #isTidying = false; // what lingers is to end
  #isFull = false; // the kept conversations too
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** Without `requests` no conversation is kept. */
  constructor(pacer: Pacer, requests?: Requests, prepareRemedy?: PrepareRemedy) {
    this.#pacer = pacer;
    this.#requests = requests;
    this.#prepareRemedy = prepareRemedy;
  }

  /** Listens to a subject; `ready` follows, also when somebody listens already. */
  listen(subject: string, listener: Listener): void {
    const feed = this.#feeds.get(subject) ?? { listeners: new Set(), unsubscribe: undefined, ready: false };
    this.#feeds.set(subject, feed);
    if (!feed.listeners.has(listener)) feed.remedy = this.#prepareRemedy?.();
    feed.listeners.add(listener);
    if (this.#timer) this.#tidyLater();
    void this.#work();
    if (!this.#isHeard(subject)) return;
    const wire = this.#wire;
    queueMicrotask(() => {
      if (wire === this.#wire && this.#isHeard(subject) && feed.listeners.has(listener)) listener.ready(subject);
    });
  }

  /** Listens no longer. */
  leave(subject: string, listener: Listener): void {
    const feed = this.#feeds.get(subject);
    if (!feed?.listeners.delete(listener) || feed.listeners.size > 0) return;
    if (!feed.unsubscribe) this.#feeds.delete(subject);
    else this.#tidyLater();
  }

  connected(wire: Wire): void {
    this.#wire = wire;
    this.#away = this.#requests && [];
    // A deletion may have revoked an id for the current token meanwhile.
    for (const feed of this.#interrupted.splice(0)) feed.remedy = this.#prepareRemedy?.();
    void this.#work();
  }

  disconnected(): void {
    this.#wire = undefined;
    this.#isTidying = this.#isFull = false;
    this.#stopTimer();
    for (const [subject, feed] of this.#feeds) if (this.#isHeard(subject)) this.#interrupted.push(feed);
    for (const [subject, feed] of this.#feeds) {
      feed.unsubscribe = undefined;
      feed.ready = false;
      if (feed.listeners.size === 0) this.#feeds.delete(subject);
    }
  }

  /** Subscribes to what is missing, and waits until that has taken effect, until nothing is. */
  async #work(): Promise<void> {
    this.#again = true;
    if (this.#working) return;
    this.#working = true;
    try {
      while (this.#again) {
        await Promise.resolve(); // those of one script go out together
        this.#again = false;
        const wire = this.#wire;
        if (!wire) return;
        if (this.#isTidying || this.#isCrowded() || this.#away?.some((conversation) => this.#isUsed(conversation))) await this.#tidy(wire);
        await this.#subscribe(wire, (subject) => !this.#isHeard(subject));
      }
    } finally {
      this.#working = false;
    }
  }

  async #subscribe(wire: Wire, isMissing: (subject: string) => boolean): Promise<void> {
    const sent = new Map<string, Feed>();
    // Wildcards go first. If the user leaves before the pacer lets the rest out, a return then costs no change.
    for (const [subject, feed] of [...this.#feeds].sort(([a], [b]) => +b.endsWith("*") - +a.endsWith("*"))) {
      if (feed.unsubscribe || feed.isHeld || feed.listeners.size === 0 || !isMissing(subject)) continue;
      await this.#pacer.take();
      if (wire !== this.#wire || wire.isClosed) return;
      if (this.#feeds.get(subject) !== feed) continue; // left meanwhile
      feed.unsubscribe = this.#send(wire, subject, feed);
      sent.set(subject, feed);
    }
    if (sent.size === 0) return;
    await this.#pacer.take(); // the flush
    const isDone = await wire.flush().then(() => true, () => false);
    if (isDone && wire === this.#wire) this.#tellReady(sent);
  }

  #send(wire: Wire, subject: string, feed: Feed): () => void {
    const isCurrent = (): boolean => wire === this.#wire && this.#feeds.get(subject) === feed;
    const resuming = [...feed.listeners].filter((listener) => wire.canResume && listener.resumeFrom);
    const after = commonPosition(subject, resuming.map((listener) => listener.resumeFrom as Place));
    feed.resumed = after ? resuming : [];
    feed.epoch = undefined;
    return wire.subscribe(
      subject,
      (message) => {
        if (!isCurrent()) return;
        if (message.headers?.code === notResumed) {
          feed.resumed = [];
          return;
        }
        if (message.headers?.code === newEpoch) {
          feed.epoch = message.headers.get("Status-Epoch");
          return;
        }
        for (const listener of [...feed.listeners]) listener.message(message);
        // A notice has the subject of its SUB, and concerns all categories.
        const names = message.subject.endsWith("*") ? [...this.#feeds.keys()].filter((name) => this.#wildcardOf(name) === feed) : [message.subject];
        for (const served of names.map((name) => this.#feeds.get(name))) {
          if (!served || served === feed || served.ready) continue;
          for (const listener of [...served.listeners]) listener.message(message);
        }
      },
      (error) => {
        if (isCurrent()) this.#refused(subject, feed, error);
      },
      after,
    );
  }

  /** Those who were not heard before are now; of a wildcard also who came while it was on its way. */
  #tellReady(sent: ReadonlyMap<string, Feed>): void {
    const begun = [...sent].filter(([subject, feed]) => this.#feeds.get(subject) === feed && feed.unsubscribe); // not refused or left meanwhile
    const heard = begun.filter(([subject]) => !this.#isHeard(subject)).flatMap((one) => [one, ...this.#servedBy(one[0])]);
    for (const [, feed] of begun) feed.ready = true;
    for (const [subject, { listeners, unsubscribe, resumed, epoch }] of heard) {
      for (const listener of [...listeners]) listener.ready(subject, unsubscribe && resumed?.includes(listener), epoch);
    }
  }

  #refused(subject: string, feed: Feed, error: StatuswireError): void {
    const { ready } = feed;
    feed.unsubscribe = undefined;
    feed.ready = false;
    if (this.#isHeard(subject)) {
      this.#tidyLater(error.retryAfterMillis ?? patienceMillis); // the wildcard goes on serving it
      return;
    }
    if (error instanceof LimitError && error.retryAfterMillis === undefined && this.#lingering().length > 0) {
      this.#isTidying = this.#isFull = true; // that makes room
      void this.#work();
      return;
    }
    // Once it was ready, its listeners would not notice the gap.
    const renewed = !ready && feed.listeners.size > 0 && feed.remedy?.(this.#wire as Wire, error);
    if (renewed) {
      void this.#hold(subject, feed, renewed);
      return;
    }
    const ended = ready ? this.#servedBy(subject) : [];
    for (const [name, { listeners }] of [[subject, feed] as const, ...ended]) {
      this.#feeds.delete(name);
      for (const listener of listeners) listener.refused(name, error);
    }
  }

  async #hold(subject: string, feed: Feed, renewed: Promise<unknown>): Promise<void> {
    feed.isHeld = true;
    await renewed.catch((error: StatuswireError) => {
      if (this.#feeds.get(subject) === feed) this.#refused(subject, feed, error);
    });
    feed.isHeld = false;
    void this.#work();
  }

  /** Whether what is published there arrives, by its own SUB or by the wildcard's. */
  #isHeard(subject: string): boolean {
    return !!(this.#feeds.get(subject)?.ready || this.#wildcardOf(subject)?.ready);
  }

  #wildcardOf(subject: string): Feed | undefined {
    return this.#feeds.get(wildcardOf(subject));
  }

  /** Who has no SUB, as this one does. */
  #servedBy(wildcard: string): [string, Feed][] {
    return [...this.#feeds].filter(([subject, feed]) => wildcardOf(subject) === wildcard && subject !== wildcard && !feed.unsubscribe);
  }

  #lingering(): [string, Feed][] {
    return [...this.#feeds].filter(([, feed]) => feed.listeners.size === 0);
  }

  /** Somebody waits for a SUB for which what lingers may leave no room: of another conversation, or one of many. */
  #isCrowded(): boolean {
    const lingering = this.#lingering();
    const isInTheWay = (subject: string): boolean => this.#feeds.size > roomy || lingering.some(([other]) => conversationOf(other) !== conversationOf(subject));
    return lingering.length > 0 && [...this.#feeds.keys()].some((subject) => !this.#isHeard(subject) && isInTheWay(subject));
  }

  #tidyLater(millis = lingerMillis): void {
    this.#stopTimer();
    if (!this.#wire) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#isTidying = true;
      void this.#work();
    }, millis);
  }

  #stopTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #isUsed(conversation: unknown): boolean {
    return [...this.#feeds].some(([subject, feed]) => feed.listeners.size > 0 && conversationOf(subject) === conversation);
  }

  /** Ends what lingers and is not kept; who was served by it has a SUB of its own before. */
  async #tidy(wire: Wire): Promise<void> {
    const isFull = this.#isFull;
    // The other parts of a page may be about to use what lingers in an open conversation, or to leave it too.
    const isDue = this.#isTidying || !this.#away;
    this.#isTidying = this.#isFull = false;
    if (isDue) await this.#subscribe(wire, (subject) => this.#wildcardOf(subject)?.listeners.size === 0);
    const lingering = this.#lingering();
    const left: unknown[] = lingering.map(([subject]) => conversationOf(subject));
    const away = [...new Set([...(this.#away ?? []), ...left])].filter((conversation) => left.includes(conversation) && !this.#isUsed(conversation));
    const isAsked = this.#away && this.#away.length + away.length > 0;
    const reply = isAsked && (await this.#requests?.json(wire, "gateway.subscriptions", JSON.stringify({ away })).catch(() => {}));
    if (wire !== this.#wire) return;
    const { keep } = fieldsOf(reply) as { keep?: readonly unknown[] };
    if (isAsked) this.#away = keep && away;
    for (const [subject, feed] of lingering) {
      const conversation = conversationOf(subject);
      const isKept = away.includes(conversation) ? !isFull && keep?.includes(conversation) : !isDue;
      if (isKept || feed.listeners.size > 0 || this.#feeds.get(subject) !== feed) continue;
      if (this.#servedBy(subject).length > 0) continue; // since a moment ago, or refused
      this.#feeds.delete(subject);
      this.#pacer.spend();
      feed.unsubscribe?.();
    }
    if (keep?.length && !this.#timer) this.#tidyLater(keepMillis);
  }
}
