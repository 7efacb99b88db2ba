// With `streamRetries`, the AI SDK repeats a step that has failed, and leaves the text of the failed try in its
// stream. No part marks the place. Only the result's `steps` show which text counts. Pure.

import { fieldsOf } from "../../status.ts";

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

  /** `written` is the length of the text that was written for the earlier items. */
  note(part: unknown, written: number): void {
    const { type, text } = fieldsOf(part);
    if (type === "start-step") this.#steps.push({ start: written, length: 0, blockEnds: new Map() });
    const step = this.#steps.at(-1);
    if (!step) return;
    if (type === "text-delta" && typeof text === "string") step.length += text.length;
    if (type === "text-end" && step.length > 0) step.blockEnds.set(step.length, written);
    if (type === "reset-step") step.resetAt = written;
  }

  /** Returns the written text without that of failed tries. `results` are the SDK's `steps`, if it has them. */
  withoutFailedTries(written: string, results: unknown): string {
    let kept = "";
    let from = 0;
    for (const [index, step] of this.#steps.entries()) {
      const { text } = fieldsOf(Array.isArray(results) && results[index]);
      const failedUntil = typeof text === "string" ? step.blockEnds.get(step.length - text.length) : step.resetAt;
      if (failedUntil === undefined) continue;
      kept += written.slice(from, step.start);
      from = failedUntil;
    }
    return kept + written.slice(from);
  }
}
