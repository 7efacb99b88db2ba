// The statuses of a conversation where a proxy lets an answer through only when it has
// ended: what is new is asked for, again and again.

import { readJoined } from "../join.ts";
import { parseJson } from "../status.ts";
import { bodyOf } from "./lines.ts";
import { PageSize, parsePage } from "./pages.ts";
import type { HttpRequests, Refused } from "./requests.ts";
import type { Following, StreamTakers } from "./stream.ts";

/** Between two questions, when the last one has brought all that there was. */
const pauseMillis = 2_000;

const aheadOfStream = 20121;
/** The user has too many histories or requests under way. */
const busy = [20122, 20123];

export class Polls implements Following {
  readonly #requests: HttpRequests;
  readonly #conversation: string;
  readonly #takers: StreamTakers;
  readonly #size = new PageSize();
  #categories: readonly string[] | undefined;
  #place: Readonly<Record<string, string>> | undefined; // everything up to there has come
  #current = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #truncated: string | undefined; // not yet told
  heardAt = Date.now();

  constructor(requests: HttpRequests, conversation: string, takers: StreamTakers) {
    this.#requests = requests;
    this.#conversation = conversation;
    this.#takers = takers;
  }

  /** What is on its way is left: others go on from the same place. */
  async show(categories: readonly string[] | undefined): Promise<boolean> {
    this.stop();
    this.#categories = categories;
    const { signal } = (this.#current = new AbortController());
    this.#place ??= await this.#ask(signal, "", (text) => {
      const { epoch = "", snapshot } = readJoined(parseJson(text));
      return { epoch, after: `${snapshot.upTo}` };
    });
    if (!signal.aborted) void this.#next(signal);
    return true;
  }

  /** Each poll has the current token. */
  reopen(): void {}

  stop(): void {
    clearTimeout(this.#timer);
    this.#current.abort();
  }

  async #next(signal: AbortSignal): Promise<void> {
    const query = new URLSearchParams({ ...this.#place, limit: `${this.#size.begin()}`, ...(this.#categories === undefined ? {} : { categories: this.#categories.join() }) });
    const { lines, end } = (await this.#ask(signal, `/history?${query}`, parsePage)) ?? {};
    if (signal.aborted) return;
    if (end !== undefined && end.epoch !== this.#place?.epoch) {
      // Live statuses do not name their epoch, so the client has to learn it from the history.
      this.stop();
      this.#takers.lost();
      return;
    }
    // One that broke off is asked for again as a whole.
    if (end !== undefined) {
      this.#size.end(end);
      this.#place = { epoch: end.epoch, after: `${end.next_after}` };
      if (end.deleted !== undefined) this.#takers.deleted(`${end.deleted}`);
      if (end.truncated !== undefined) this.#truncated ??= `${end.truncated}`;
      for (const { seq, subject, status } of lines ?? []) this.#take(`${seq}`, `${subject}`, JSON.stringify(status));
    }
    if (!signal.aborted) this.#timer = setTimeout(() => void this.#next(signal), end?.more === true ? 0 : pauseMillis);
  }

  #take(sequence: string, subject: string, payload: string): void {
    const truncated = this.#truncated;
    this.#truncated = undefined;
    this.#takers.status({ category: subject.slice(subject.lastIndexOf(".") + 1), sequence, payload, truncated });
  }

  /** Reads the answer, which comes as a whole. Without one it is undefined: to be asked for again, or the end. */
  async #ask<T>(signal: AbortSignal, what: string, read: (text: string) => T): Promise<T | undefined> {
    try {
      const answer = await this.#requests.get(`${this.#conversation}${what}`, { signal });
      this.heardAt = Date.now();
      if (answer instanceof Response) return read(await bodyOf(answer, () => this.#heard()));
      if (!signal.aborted && !(busy.includes(answer.errCode) && this.#place !== undefined)) this.#refused(answer);
    } catch {
      if (!signal.aborted) this.#lost();
    }
    return undefined;
  }

  #heard(): void {
    this.heardAt = Date.now();
    this.#takers.progress();
  }

  #refused(why: Refused): void {
    if (why.errCode === aheadOfStream || busy.includes(why.errCode)) {
      this.#lost();
      return;
    }
    this.stop();
    this.#takers.refused(why);
  }

  #lost(): void {
    this.stop();
    this.#takers.lost();
  }
}
