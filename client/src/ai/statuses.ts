// An answer without a run: each chunk is a status with `metadata.chunk`. Nothing says which
// answer a chunk belongs to or when the answer is over, so both are inferred.

import type { UIMessageChunk } from "ai";
import { UnavailableError } from "../errors.ts";
import { fieldsOf, type Status } from "../status.ts";
import { isData, isLast, Parts } from "./message.ts";
import { onAbort, type Output } from "./output.ts";

/** How long data may follow `finish`. */
export const lingerMillis = 500;
/** How long an incomplete answer may pause after a `finish` that could be another answer's. */
const doubtMillis = 5_000;
const longestTimer = 2 ** 31 - 1;

export function chunkOf(status: Status | undefined): UIMessageChunk | undefined {
  const chunk = status?.metadata.chunk;
  return typeof fieldsOf(chunk).type === "string" ? (chunk as UIMessageChunk) : undefined;
}

export class StatusAnswer {
  readonly #output: Output;
  readonly #parts: Parts;
  readonly #silenceMillis: number;
  #hasRival: boolean; // an earlier answer has not finished
  #held: UIMessageChunk[] = []; // data before `start` that may be the rival's
  #phase: "before" | "streaming" | "finished" = "before";
  #gap: Error | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** False while chunks cannot arrive, which is neither silence nor the end. */
  isLive = (): boolean => true;

  constructor(output: Output, silenceMillis: number, parts = new Parts(), hasRival = false) {
    this.#output = output;
    this.#silenceMillis = Math.min(silenceMillis, longestTimer);
    this.#parts = parts;
    this.#hasRival = hasRival;
    this.#expectMore();
    onAbort(output.ended, () => this.dispose());
  }

  get hasBegun(): boolean {
    return this.#phase !== "before";
  }

  dispose(): void {
    clearTimeout(this.#timer);
  }

  /** Retention has dropped chunks. The rest is shown, and then the chat fails. */
  reportGap(): void {
    this.#gap = new UnavailableError("statuses_missing", "a part of the answer is no longer stored", {
      retryable: false,
    });
    this.#parts.adopt();
  }

  take(chunk: UIMessageChunk): void {
    if (this.#output.ended.aborted) return;
    if (this.#phase === "before") this.#takeFirst(chunk);
    else if (this.#phase === "streaming" || isData(chunk) || chunk.type === "error") this.#write(chunk);
    else if (!this.#hasRival || chunk.type === "start") this.#output.end(this.#gap);
    else this.#write(chunk);
  }

  #takeFirst(chunk: UIMessageChunk): void {
    if (!this.#hasRival || chunk.type === "start" || chunk.type === "error") {
      this.#phase = "streaming";
      for (const one of [...this.#held, chunk]) this.#write(one);
      return;
    }
    this.#held = isData(chunk) ? [...this.#held, chunk] : [];
    this.#hasRival = !isLast(chunk);
  }

  #write(chunk: UIMessageChunk): void {
    const isDoubtful = this.#hasRival && this.#parts.isIncomplete;
    if (isDoubtful && chunk.type === "finish-step") return;
    const accepted = this.#parts.accept(chunk);
    if (accepted.length === 0) {
      this.#hasRival ||= chunk.type.endsWith("-delta");
      return;
    }
    if (this.#phase === "finished" && !isData(chunk) && chunk.type !== "finish-step") {
      // That `finish` was the rival's.
      this.#hasRival = false;
      this.#phase = "streaming";
    }
    for (const one of accepted) this.#output.push(one);
    if (chunk.type === "error") return this.#output.end();
    if (isLast(chunk)) this.#phase = "finished";
    if (this.#phase === "finished") {
      this.#endAfter(isDoubtful && this.#hasRival ? doubtMillis : lingerMillis, () => this.#gap);
    } else this.#expectMore();
  }

  #expectMore(): void {
    this.#endAfter(
      this.#silenceMillis,
      () => new UnavailableError("timeout", `the back end has sent nothing for ${this.#silenceMillis} ms`),
    );
  }

  #endAfter(millis: number, error: () => Error | undefined): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => (this.isLive() ? this.#output.end(error()) : this.#endAfter(millis, error)), millis);
  }
}
