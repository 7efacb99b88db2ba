// The latest feed for transports that read its whole state again and again (HTTP and the
// in-memory server): the client's one subscription gets only the differences.

import { parseJson } from "../status.ts";

/** The part of a feed event that matters here: docs/reference/latest.md. */
interface FeedEvent {
  readonly type: string;
  readonly conversation: string | null;
  readonly title?: unknown;
  readonly preview?: unknown;
  readonly runs?: unknown;
}

/** What the client has of one conversation, as JSON. */
interface Entry {
  readonly status: string | undefined;
  readonly summary: string;
}

/** The categories in `latest.<user>.<a,b>`; empty for all. */
export const feedCategories = (subject: string): string[] => subject.split(".")[2]?.split(",") ?? [];

export class FeedChanges {
  readonly #send: (payload: string) => void;
  readonly #sent = new Map<string | null, Entry>(); // by conversation; `ready` under null
  #unconfirmed = new Set<string | null>(); // not yet seen in this reading of the state

  constructor(send: (payload: string) => void) {
    this.#send = send;
  }

  /** The whole state follows. Conversations that it lacks are removed at its `ready`. */
  restart(): void {
    this.#unconfirmed = new Set(this.#sent.keys());
  }

  take(payload: string): void {
    const { title, preview, runs, ...event } = parseJson(payload) as FeedEvent;
    const { type, conversation = null } = event;
    this.#unconfirmed.delete(conversation);
    if (type === "ready") {
      for (const gone of this.#unconfirmed) this.take(JSON.stringify({ type: "removed", conversation: gone }));
    }
    const before = this.#sent.get(conversation);
    const status = type === "changed" ? before?.status : JSON.stringify(event);
    const summary = JSON.stringify({ type: "changed", conversation, title, preview, runs });
    if (type === "removed") this.#sent.delete(conversation);
    else this.#sent.set(conversation, { status, summary });
    if (status !== before?.status) this.#send(payload);
    else if (summary !== before?.summary) this.#send(summary);
  }
}
