// Follows the items of one stream, to tell whether a model's answer is whole. Pure.

import { fieldsOf } from "../../status.ts";
import { type Format, formatOf } from "./model-events.ts";

/** Reasons with which a model stops early by a rule. A retry would meet the same rule. */
const limitReasons = new Set<unknown>([
  "length",
  "max_tokens",
  "max_output_tokens",
  "max_messages",
  "model_context_window_exceeded",
  "reasoning_deadline_exceeded",
  "content_filter",
  "content-filter",
  "refusal",
]);

export class Ending {
  /** The limit or filter that has stopped the model. */
  limit: string | undefined;
  #format: Format | undefined;
  #isOpen = false;
  #hasEnded = false;
  #wasCut = false;
  #isEmpty = true;

  /** Without a format, the items show it. */
  constructor(format?: Format) {
    this.#format = format;
  }

  get isEmpty(): boolean {
    return this.#isEmpty;
  }

  /** False for a stream that is not a model's, because it has no ending. */
  get isMissing(): boolean {
    return this.#format !== undefined && (this.#wasCut || this.#isOpen || !this.#hasEnded);
  }

  /** Returns the text of a model's item, and any other item as it is. Throws if the item reports a failure. */
  read(item: unknown): unknown {
    this.#isEmpty = false;
    if (typeof item !== "object" || item === null || ArrayBuffer.isView(item)) return item;
    this.#format = formatOf(fieldsOf(item)) ?? this.#format;
    if (!this.#format) return item;
    const { text, state, reason, failure } = this.#format(fieldsOf(item));
    if (failure) throw failure.error;
    if (state === "cut" || (state === "begun" && this.#isOpen)) this.#wasCut = true;
    if (state === "ended") this.#hasEnded = true;
    if (state) this.#isOpen = state !== "ended";
    if (limitReasons.has(reason)) this.limit = reason as string;
    return text;
  }
}
