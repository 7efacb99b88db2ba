// With `streamRetries`, the AI SDK repeats a step that has failed, and leaves the text of the failed try in its
// stream. No part marks the place. Only the result's `steps` show which text counts. Pure.

import { fieldsOf } from "../../status.ts";
import { gapBetween } from "./model-gaps.ts";

interface Step {
  /** Where it begins in the written text. */
  readonly start: number;
  /** The length of the model's text, which the option `text` may have changed before it was written. */
  length: number;
  /** By the model's length at the end of each text block, that place in the written text. A try ends its blocks. */
  readonly blockEnds: Map<number, number>;
  /** The end of the written text that the stream itself has withdrawn. */
  resetAt?: number;
}

export class ModelRetries {
  readonly #steps: Step[] = [];
  /** By its place in the written text, the length of each gap between two messages. */
  readonly #gaps = new Map<number, number>();

  /** `written` is the length of the text that was written for the earlier items, and `gap` of what follows it. */
  note(part: unknown, written: number, gap: number): void {
    if (gap > 0) this.#gaps.set(written, gap);
    const { type, text } = fieldsOf(part);
    if (type === "start-step") this.#steps.push({ start: written, length: 0, blockEnds: new Map() });
    const step = this.#steps.at(-1);
    if (!step) return;
    if (type === "text-delta" && typeof text === "string") step.length += text.length;
    if (type === "text-end" && step.length > 0) step.blockEnds.set(step.length, written);
    if (type === "reset-step") step.resetAt = written;
  }

  /**
   * Returns the written text from `start` on, without that of failed tries.
   * `results` are the SDK's `steps`, if it has them.
   */
  withoutFailedTries(written: string, results: unknown, start: number): string {
    const kept: string[] = [];
    let from = start;
    for (const [index, step] of this.#steps.entries()) {
      const { text } = fieldsOf(Array.isArray(results) && results[index]);
      const failedUntil = typeof text === "string" ? step.blockEnds.get(step.length - text.length) : step.resetAt;
      if (failedUntil === undefined) continue;
      kept.push(written.slice(from, step.start));
      from = failedUntil + (this.#gaps.get(failedUntil) ?? 0);
    }
    kept.push(written.slice(from));
    return kept.reduce((text, next) => text + gapBetween(text, next) + next);
  }
}
