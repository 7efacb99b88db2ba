// The latest feed over HTTP: one event stream, or polling where a proxy buffers responses.

import { pause } from "../deferred.ts";
import { FeedChanges } from "../peer/latest.ts";
import { eventsOf } from "./lines.ts";
import { type HttpRequests, type Refused, refusedBy } from "./requests.ts";

/** What the sessions with one server have learned about proxies that buffer responses. */
export interface Buffering {
  /** Responses arrive only when complete, so streams do not work. */
  isHeldBack: boolean;
  /** How long a stream may take to start. */
  readonly patienceMillis: number;
}

export interface FeedTakers {
  event(payload: string): void;
  refused(why: Refused): void;
  /** The stream ended without a reason. */
  lost(): void;
}

/** Longer than for one conversation: each poll reads all of them. */
const pollMillis = 5_000;

const grantExpired = 20202;

export class HttpFeed {
  readonly #requests: HttpRequests;
  readonly #categories: readonly string[];
  readonly #memory: Buffering;
  readonly #takers: FeedTakers;
  readonly #changes: FeedChanges;
  #current = new AbortController();
  /** When something last arrived, by this machine's clock. */
  heardAt = Date.now();

  constructor(requests: HttpRequests, categories: readonly string[], memory: Buffering, takers: FeedTakers) {
    this.#requests = requests;
    this.#categories = categories;
    this.#memory = memory;
    this.#takers = takers;
    this.#changes = new FeedChanges(takers.event);
    void this.#open();
  }

  /** Goes on with the current token. */
  reopen(): void {
    void this.#open();
  }

  stop(): void {
    this.#current.abort();
  }

  /** Replaces the current request with a new one. */
  async #open(): Promise<void> {
    this.stop();
    const { signal } = (this.#current = new AbortController());
    const { token } = this.#requests;
    const isPoll = this.#memory.isHeldBack;
    const buffered = isPoll ? undefined : setTimeout(() => this.#poll(), this.#memory.patienceMillis);
    const heard = (): void => {
      this.heardAt = Date.now();
      clearTimeout(buffered);
    };
    const outcome = await this.#read(isPoll, signal, heard).catch(() => "lost" as const);
    clearTimeout(buffered);
    if (outcome === "complete") await pause(pollMillis, signal);
    if (signal.aborted) return;
    if (outcome === "lost") this.#takers.lost();
    // A stream keeps the login of its request, and the token may have been renewed since.
    else if (outcome === "complete" || (outcome.errCode === grantExpired && token !== this.#requests.token)) {
      void this.#open();
    } else this.#takers.refused(outcome);
  }

  #poll(): void {
    if (this.#current.signal.aborted) return;
    this.#memory.isHeldBack = true;
    void this.#open();
  }

  async #read(isPoll: boolean, signal: AbortSignal, heard: () => void): Promise<Refused | "complete" | "lost"> {
    const query = new URLSearchParams(isPoll ? { follow: "false" } : {});
    if (this.#categories.length > 0) query.set("categories", this.#categories.join());
    const answer = await this.#requests.get(`../latest?${query}`, { signal });
    if (!(answer instanceof Response)) return answer;
    this.#changes.restart();
    let isComplete = false;
    for await (const { name, data } of eventsOf(answer.body, heard)) {
      if (signal.aborted) break;
      if (name === "error") return refusedBy(data);
      if (name !== "") this.#changes.take(data);
      isComplete ||= name === "ready";
    }
    return isPoll && isComplete ? "complete" : "lost";
  }
}
