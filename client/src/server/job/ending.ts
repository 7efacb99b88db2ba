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
  /** An item has had the form of the host's errors. */
  hasErrorForm = false;
  /** An item has had a model's text, but not the stream's format. */
  hasIgnoredText = false;
  readonly #isAiResult: boolean;
  #answer: Answer;
  /** It counts unless the model goes on. */
  #possibleFailure: Failure | undefined;
  #hasKnownShape = false;
  #hasModelItems = false;
  #beganWithOtherItem = false;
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

  /** The stream has items that are not text, and none of a model. */
  get isUnreadable(): boolean {
    return this.#beganWithOtherItem && !this.#hasModelItems;
  }

  /** The stream's format, without regard to a hint. */
  get #format(): Format | undefined {
    return (this.#answer.beforeHint ?? this.#answer).format;
  }

  /** Throws only if a model's item reports a failure. The application's own item has no text. */
  read(item: unknown): ModelEvent {
    this.#isEmpty = false;
    const isText = typeof item === "string" || item === undefined || item === null || ArrayBuffer.isView(item);
    const [format, event] = (isText ? undefined : this.#recognize(item)) ?? [];
    if (format !== readPossibleAiPart) this.#dropHint();
    if (isText) return { text: item };
    if (format && event) this.#follow(format, event);
    else this.#beganWithOtherItem ||= !this.#hasKnownShape;
    return event ?? {};
  }

  /** Call it after the last item. Throws if the model's last word was a failure. */
  close(): void {
    if (this.#possibleFailure) throw this.#possibleFailure.error;
  }

  /** Once the stream has a format, an item of another shape is the application's. */
  #recognize(item: unknown): [Format, ModelEvent] | undefined {
    try {
      const fields = fieldsOf(Array.isArray(item) ? messageOfLangGraph(item) : item);
      for (const format of this.#isAiResult ? [readAiPart] : formats) {
        const event = format(fields, format === this.#answer.format);
        if (!event) continue;
        const isOfStream = [undefined, format].includes(this.#format) || format === this.#answer.format;
        if (isOfStream || event.changesFormat || event.mayBeOwn) return [format, event];
        this.hasIgnoredText ||= Boolean(event.state && event.text);
      }
    } catch {
      // An SDK's item has no getter or proxy that throws.
    }
    return undefined;
  }

  #follow(format: Format, event: ModelEvent): void {
    const isHint = event.mayBeOwn && format !== this.#format;
    const isDoubtful = isHint || (event.mayBeOwn && this.#answer.state === "ended");
    if (event.failure && !isDoubtful) throw (this.#possibleFailure ?? event.failure).error;
    const state = isHint ? "hinted" : event.state;
    const canBreakOff = this.#answer.state === "open" || this.#answer.state === "paused";
    if (canBreakOff) this.#possibleFailure = event.failure ?? event.possibleFailure ?? this.#possibleFailure;
    if (state) this.#advance(format, state);
    this.#hasKnownShape = true;
    this.#hasModelItems ||= state ? state !== "hinted" : event.text !== undefined;
    this.hasErrorForm ||= event.hasErrorForm === true;
    this.earlyReason = event.earlyReason ?? this.earlyReason;
  }

  #dropHint(): void {
    if (!this.#answer.beforeHint) return;
    this.#answer = this.#answer.beforeHint;
    this.#possibleFailure = undefined;
  }

  #advance(format: Format, state: AnswerState): void {
    const last = this.#answer;
    switch (state) {
      case "hinted":
        if (last.state === "open" || last.beforeHint) return;
        this.#answer = { format, state: last.state === "ended" ? "paused" : (last.state ?? "open"), beforeHint: last };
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
        this.#possibleFailure = undefined;
    }
    this.#answer = { format, state: state === "begun" ? "open" : state };
  }
}

/** In the mode `messages`, LangGraph pairs each chunk with its node. */
const messageOfLangGraph = ([message, metadata]: unknown[]): unknown =>
  "langgraph_node" in fieldsOf(metadata) ? message : undefined;
