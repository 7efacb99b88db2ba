// Pages of the history over HTTP. Only a page's last line reports a gap, so a page that breaks off
// is useless. Pages therefore start small, and grow to what the link carries in a few seconds.

import { isObject, parseJson } from "../status.ts";

const targetMillis = 3_000;
const firstSize = 16;
const maxGrowth = 8;
const maxSize = 1_000;

export interface StatusLine {
  readonly seq: number;
  readonly subject: string;
  readonly time: string;
  readonly status: unknown;
}

export interface PageEnd {
  readonly next_after: number;
  readonly epoch: string;
  readonly more: boolean;
  readonly older?: boolean;
  readonly truncated?: number;
  readonly deleted?: number;
}

export interface HttpPage {
  readonly lines: readonly StatusLine[];
  /** Undefined if the page has failed or broken off. */
  readonly end?: PageEnd;
  readonly error?: unknown;
}

/** Parses a body in the format of docs/reference/http-api.md. */
export function parsePage(body: string): HttpPage {
  const lines = body.split("\n").map(parseJson).filter(isObject);
  const last = lines.pop();
  return { ...last, lines: lines as unknown as StatusLine[] };
}

/** Chooses the number of statuses in each of a series of pages. */
export class PageSize {
  #size = firstSize;
  #maxGrowth = maxGrowth;
  #beganAt = 0;

  /** After a page has broken off, sizes start at one status and grow slowly. */
  constructor(hasBrokenOff = false) {
    if (!hasBrokenOff) return;
    this.#size = 1;
    this.#maxGrowth = 2;
  }

  /** Returns the size of the page that is requested now. */
  begin(): number {
    this.#beganAt = performance.now();
    return this.#size;
  }

  /** Records that the page has arrived. Only a full page shows what the link carries. */
  end({ more }: PageEnd): void {
    if (!more) return;
    const growth = Math.min(this.#maxGrowth, targetMillis / (performance.now() - this.#beganAt));
    // One more, so that a long round trip alone does not shrink pages to nothing.
    this.#size = Math.min(maxSize, Math.ceil(this.#size * growth) + 1);
  }
}
