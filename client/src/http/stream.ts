// The statuses of a conversation as server-sent events, of the categories that are
// wanted just now. Another choice is another stream, which goes on where the last was.

import { deferred, pause } from "../deferred.ts";
import { isObject, parseJson } from "../status.ts";
import { eventsOf, type ServerEvent } from "./lines.ts";
import { type HttpRequests, type Refused, refusedBy } from "./requests.ts";

export interface Streamed {
  readonly category: string;
  readonly sequence: string;
  readonly payload: string;
  /** Something before it is gone: the first sequence that could be had. */
  readonly truncated: string | undefined;
}

export interface StreamTakers {
  status(status: Streamed): void;
  /** The conversation was deleted up to this sequence. */
  deleted(upTo: string): void;
  /** More of a reply has arrived, which the answer to a ping may be waiting for. */
  progress(): void;
  refused(why: Refused): void;
  /** It has ended without a word, or the server has started again. */
  lost(): void;
}

/** What brings the statuses of a conversation. */
export interface Following {
  /** When something came last, by this machine's clock. */
  readonly heardAt: number;
  /** Has it bring these, or all. Resolves when everything new arrives, or it is refused; false if nothing comes. */
  show(categories: readonly string[] | undefined): Promise<boolean>;
  /** Goes on with the current token. */
  reopen(): void;
  stop(): void;
}

const grantExpired = 20202;

export class EventStream implements Following {
  readonly #requests: HttpRequests;
  readonly #conversation: string;
  readonly #takers: StreamTakers;
  readonly #patienceMillis: number;
  #categories: string | undefined; // of the stream there is, in order; "" for all
  #current: AbortController | undefined;
  #lastId = "";
  heardAt = Date.now();

  /** The server's first line comes at once; who lets it through only at the end is given so long. */
  constructor(requests: HttpRequests, conversation: string, takers: StreamTakers, patienceMillis: number) {
    this.#requests = requests;
    this.#conversation = conversation;
    this.#takers = takers;
    this.#patienceMillis = patienceMillis;
  }

  async show(categories: readonly string[] | undefined): Promise<boolean> {
    const wanted = [...new Set(categories)].sort().join();
    if (wanted === this.#categories) return true;
    this.#categories = wanted;
    return this.#open();
  }

  reopen(): void {
    if (this.#current) void this.#open();
  }

  stop(): void {
    this.#current?.abort();
    this.#current = undefined;
  }

  async #open(): Promise<boolean> {
    const before = this.#current;
    const current = (this.#current = new AbortController());
    const begun = deferred<boolean>();
    void this.#follow(current, () => begun.resolve(true));
    void pause(this.#patienceMillis, current.signal).then(() => begun.resolve(current.signal.aborted));
    const isBegun = await begun.promise;
    before?.abort(); // not before there is another one
    return isBegun;
  }

  async #follow(current: AbortController, begun: () => void): Promise<void> {
    const { token } = this.#requests;
    const query = this.#categories === "" ? "" : `?categories=${this.#categories}`;
    const heard = (): void => {
      this.heardAt = Date.now();
      begun();
    };
    let truncated: string | undefined;
    try {
      const answer = await this.#requests.get(`${this.#conversation}/events${query}`, { signal: current.signal, lastEventId: this.#lastId });
      if (!(answer instanceof Response)) {
        this.#refused(current, answer);
        return;
      }
      for await (const event of eventsOf(answer.body, heard)) {
        if (current !== this.#current) return;
        if (event.name === "") this.#lastId = event.id; // where the stream begins
        if (event.name === "truncated") truncated = fieldOf(event, "first_seq");
        if (event.name === "deleted") this.#takers.deleted(fieldOf(event, "up_to_seq"));
        if (event.name === "status") {
          this.#take(current, event, truncated);
          truncated = undefined;
        }
        if (event.name !== "error") continue;
        const why = refusedBy(event.data);
        // The login of a stream is that of its request. There may be a fresh token since.
        if (why.errCode !== grantExpired || token === this.#requests.token) this.#refused(current, why);
        else if (this.#lastId === "") this.#lost(current); // it ended before its first position: the client recovers by the history
        else await this.#open();
        return;
      }
    } catch {
      // The network has failed, or it was aborted.
    }
    this.#lost(current);
  }

  #take(current: AbortController, { id, data }: ServerEvent, truncated: string | undefined): void {
    const [sequence = "", epoch] = id.split("-");
    const [, before = epoch] = this.#lastId.split("-");
    if (epoch !== before) {
      this.#lost(current);
      return;
    }
    this.#lastId = id;
    const body = parseJson(data);
    const category = isObject(body) ? `${body.category}` : "";
    this.#takers.status({ category, sequence, payload: data, truncated });
  }

  #refused(current: AbortController, why: Refused): void {
    if (current !== this.#current) return;
    this.#current = this.#categories = undefined;
    current.abort();
    this.#takers.refused(why);
  }

  #lost(current: AbortController): void {
    if (current !== this.#current) return;
    this.stop();
    this.#takers.lost();
  }
}

function fieldOf({ data }: ServerEvent, name: string): string {
  const body = parseJson(data);
  return isObject(body) ? `${body[name]}` : "";
}
