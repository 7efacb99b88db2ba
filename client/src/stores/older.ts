// Reads the statuses before those that a list has, a page at a time.

import type { StatuswireError } from "../errors.ts";
import type { HistoryCursor, HistoryOptions } from "../history.ts";
import type { Status } from "../status.ts";

/** The list that older statuses are read for. */
export interface OlderHost<M> {
  /** Reads one page, with the list's own filters. */
  read(options: HistoryOptions): AsyncIterable<Status<M>>;
  prepend(statuses: readonly Status<M>[]): void;
  /** The list's statuses are gone: the conversation was deleted, or the server's data was reset. */
  restart(): void;
  changed(): void;
}

export class Older<M> {
  readonly #host: OlderHost<M>;
  /** Undefined if there is no older page. */
  cursor: HistoryCursor | undefined;
  isLoading = false;
  /** Why the last page did not come. */
  reason: StatuswireError | undefined;

  constructor(host: OlderHost<M>) {
    this.#host = host;
  }

  readonly load = (): void => {
    if (this.isLoading || this.cursor === undefined) return;
    this.isLoading = true;
    this.reason = undefined;
    this.#host.changed();
    void this.#read(this.cursor);
  };

  /** A page is added whole or not at all, because its first statuses are the farthest from the list. */
  async #read(before: HistoryCursor): Promise<void> {
    const page: Status<M>[] = [];
    let next: HistoryCursor | undefined;
    let isGone = false;
    try {
      const statuses = this.#host.read({
        before,
        onOlder: (cursor) => (next = cursor),
        onDeleted: ({ lastSequence }) => (isGone = lastSequence >= before.sequence),
      });
      for await (const status of statuses) page.push(status);
      this.cursor = next;
      this.#host.prepend(page);
    } catch (error) {
      this.reason = error as StatuswireError;
      isGone ||= this.reason.kind === "ahead_of_stream";
    }
    this.isLoading = false;
    if (isGone) this.#host.restart();
    else this.#host.changed();
  }
}
