// Follows the items of one stream, to tell whether a model's answer is whole. Pure.

import { fieldsOf } from "../../status.ts";
import { readAiPart, readPossibleAiPart } from "./ai-parts.ts";
import type { AnswerState, Failure, Format, ModelEvent } from "./model-events.ts";
import { formats } from "./model-formats.ts";

/** The last answer so far. */
interface Answer {
  readonly format?: Format;
  readonly state?: "open" | "unsure" | "paused" | "ended";
  /** What applies if the item that has hinted at this answer was the application's own. */
  readonly beforeHint?: Answer;
}

export class Ending {
  /** Why the model has stopped, unless the reason is a good one. */
  earlyReason: string | undefined;
  /** An item has had the form of a failure, but the model went on, or had finished. */
  hasIgnoredFailure = false;
  readonly #isAiResult: boolean;
  #answer: Answer;
  /** It counts unless the model goes on. */
  #possibleFailure: Failure | undefined;
  #hasModelItems = false;
  #wasCut = false;
  #isEmpty = true;

  /** The stream of the AI SDK's result has no other items. */
  constructor(isAiResult: boolean) {
    this.#isAiResult = isAiResult;
    this.#answer = isAiResult ? { state: "open" } : {};
  }

  get isEmpty(): boolean {
    return this.#isEmpty;
  }

  /** True only for a format in which a whole answer always has an ending. */
  get isMissing(): boolean {
    return this.#wasCut || this.#answer.state === "open";
  }

  /** The items do not show whether the answer is whole. */
  get isUnknown(): boolean {
    return this.#answer.state === undefined || this.#answer.state === "unsure";
  }

  /** Throws only if a model's item reports a failure. Any other item is its own text, unless it follows a model's. */
  read(item: unknown): ModelEvent {
    this.#isEmpty = false;
    const isText = typeof item !== "object" || item === null || ArrayBuffer.isView(item);
    const [format, event] = (isText ? undefined : this.#recognize(item)) ?? [];
    if (format !== readPossibleAiPart) this.#dropHint();
    if (!format || !event) return isText || !this.#hasModelItems ? { text: item } : {};
    this.#hasModelItems = true;
    if (event.failure) throw (this.#possibleFailure ?? event.failure).error;
    if (event.possibleFailure) this.#notePossibleFailure(event.possibleFailure);
    if (event.state) this.#advance(format, event.state);
    this.earlyReason = event.earlyReason ?? this.earlyReason;
    return event;
  }

  /** Call it after the last item. Throws if the model's last word was a failure. */
  close(): void {
    if (this.#possibleFailure) throw this.#possibleFailure.error;
  }

  #recognize(item: object): [Format, ModelEvent] | undefined {
    try {
      const fields = fieldsOf(Array.isArray(item) ? messageOfLangGraph(item) : item);
      for (const format of this.#isAiResult ? [readAiPart] : formats) {
        const event = format(fields, format === this.#answer.format);
        if (event) return [format, event];
      }
    } catch {
      // An SDK's item has no getter or proxy that throws.
    }
    return undefined;
  }

  #dropHint(): void {
    if (!this.#answer.beforeHint) return;
    this.#answer = this.#answer.beforeHint;
    this.#possibleFailure = undefined;
  }

  #notePossibleFailure(failure: Failure): void {
    if (this.#answer.state === "ended") this.hasIgnoredFailure = true;
    else this.#possibleFailure = failure;
  }

  #advance(format: Format, state: AnswerState): void {
    const last = this.#answer;
    switch (state) {
      case "hinted":
        if (last.state !== "open") this.#answer = { format, state: last.state ? "paused" : "open", beforeHint: last };
        return;
      case "seen":
        if (!last.state) this.#answer = { format, state: "open" };
        return;
      case "cut":
        this.#wasCut = true;
        this.#answer = { format, state: "open" };
        return;
      case "begun":
        this.close();
        this.#wasCut ||= last.state === "open";
        break;
      default:
        this.hasIgnoredFailure ||= this.#possibleFailure !== undefined;
        this.#possibleFailure = undefined;
    }
    this.#answer = { format, state: state === "begun" ? "open" : state };
  }
}

/** In the mode `messages`, LangGraph pairs each chunk with its node. */
const messageOfLangGraph = ([message, metadata]: unknown[]): unknown =>
  "langgraph_node" in fieldsOf(metadata) ? message : undefined;
