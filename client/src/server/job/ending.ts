// Follows the items of one stream, to tell whether a model's answer is whole. Pure.

import type { EarlyStop } from "../../runs/early-stop.ts";
import { fieldsOf } from "../../status.ts";
import { hasAiShape, readAiPart, readPossibleAiPart } from "./ai-parts.ts";
import { type AnswerState, type Failure, type Format, type ModelEvent, readFirstError } from "./model-events.ts";
import { formats } from "./model-formats.ts";
import { fieldsOfPair } from "./model-langchain.ts";
import { ToolCalls } from "./tool-calls.ts";

/** The last answer so far. */
interface Answer {
  readonly format?: Format;
  readonly state?: "open" | "unsure" | "paused" | "ended";
  /** What applies if the item that has hinted at this answer was the application's own. */
  readonly beforeHint?: Answer;
}

export const isText = (item: unknown): boolean => typeof item === "string" || ArrayBuffer.isView(item);

/** An answer that goes on after a pause is whole. After any other stop, nobody knows what the next text continues. */
export const lastingStop = (stop: EarlyStop | undefined): EarlyStop | undefined =>
  stop?.cause === "pause" ? undefined : stop;

export class Ending {
  earlyStop: EarlyStop | undefined;
  hasModelItems = false;
  /** An item has had the form of the host's errors. */
  hasErrorForm = false;
  /** An item has had a model's text, but not the stream's format. */
  hasIgnoredText = false;
  readonly #isAiResult: boolean;
  #answer: Answer;
  /** An unknown item has followed this hint. It applies again if one of the AI SDK's parts comes next. */
  #droppedHint: Answer | undefined;
  /** It counts unless the model goes on. */
  #possibleFailure: Failure | undefined;
  /** It has the form of the host's errors, and counts unless the model's text follows. */
  #hostFailure: Failure | undefined;
  readonly #toolCalls = new ToolCalls();
  #isInTextBlock = false;
  #hasKnownShape = false;
  #beganWithOtherItem = false;
  #wasCut = false;
  #hasObjects = false;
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

  /** The stream has items that are not text, and none of a model. */
  get isUnreadable(): boolean {
    return this.#beganWithOtherItem && !this.hasModelItems;
  }

  /** The stream has items that are not text, and none has had a model's text, beginning or ending. */
  get hasOnlySkippedObjects(): boolean {
    return this.#hasObjects && !this.hasModelItems;
  }

  /** The stream's format, without regard to a hint. */
  get #format(): Format | undefined {
    return (this.#answer.beforeHint ?? this.#answer).format;
  }

  /** Throws only if a model's item reports a failure. Returns undefined for the application's own item. */
  read(item: unknown): ModelEvent | undefined {
    this.#isEmpty = false;
    const isPlain = isText(item) || item === undefined || item === null;
    const [format, event] = (isPlain ? undefined : this.#recognize(item)) ?? [];
    if (format !== readPossibleAiPart) this.#dropHint();
    if (isPlain) return undefined;
    this.#hasObjects = true;
    if (format && event) this.#follow(format, event);
    else this.#beganWithOtherItem ||= !this.#hasKnownShape;
    return event;
  }

  /** In a stream of no known format, any text counts as the model's. */
  noteWrittenText(): void {
    if (!this.hasModelItems) this.#hostFailure = undefined;
  }

  /** Call it after the last item. Throws if the model's last word was a failure. */
  close(): void {
    const failure = this.#possibleFailure ?? this.#hostFailure;
    if (failure) throw failure.error;
  }

  /** Once the stream has a format, an item of another shape is the application's. */
  #recognize(item: unknown): [Format, ModelEvent] | undefined {
    try {
      const fields = Array.isArray(item) ? fieldsOfPair(item) : fieldsOf(item);
      if (this.#droppedHint?.beforeHint === this.#answer && hasAiShape(fields)) this.#answer = this.#droppedHint;
      for (const format of this.#isAiResult ? [readAiPart] : formats) {
        const event = format(fields, format === this.#answer.format);
        if (!event) continue;
        const isOfStream = [undefined, format].includes(this.#format) || format === this.#answer.format;
        if (isOfStream || event.changesFormat || event.mayBeOwn) return [format, event];
        this.hasIgnoredText ||= Boolean(event.state && event.text);
      }
      const error = this.#format ? undefined : readFirstError(fields);
      if (error) return [readFirstError, error];
    } catch {
      // An SDK's item has no getter or proxy that throws.
    }
    return undefined;
  }

  #follow(format: Format, event: ModelEvent): void {
    const isHint = event.mayBeOwn && format !== this.#format;
    const isDoubtful = isHint || (event.mayBeOwn && this.#answer.state === "ended");
    if (event.failure && !isDoubtful) throw (this.#possibleFailure ?? event.failure).error;
    const state = isHint ? "hinted" : this.#stateOf(event);
    const canBreakOff = this.#answer.state === "open" || this.#answer.state === "paused";
    if (canBreakOff) this.#possibleFailure = event.failure ?? event.possibleFailure ?? this.#possibleFailure;
    if (event.text) this.#hostFailure = undefined;
    if (event.hasErrorForm && !isHint) this.#hostFailure = event.failure ?? event.possibleFailure;
    if (state) this.#advance(format, state);
    this.#hasKnownShape = true;
    this.hasModelItems ||= state ? state !== "hinted" : event.text !== undefined;
    this.hasErrorForm ||= event.hasErrorForm === true;
    this.#noteStop(event);
  }

  #stateOf({ state, aiPart, mayBeCut }: ModelEvent): AnswerState | undefined {
    if (aiPart?.type === "text-delta") this.#isInTextBlock = true;
    if (aiPart?.type === "text-end") this.#isInTextBlock = false;
    return mayBeCut && this.#isInTextBlock ? "cut" : state;
  }

  #noteStop(event: ModelEvent): void {
    const { state } = event;
    const stop = this.#toolCalls.stopAt(event);
    const goesOn = state === "begun" || state === "open" || state === "unsure";
    if (goesOn || stop) this.earlyStop = lastingStop(this.earlyStop) ?? stop;
  }

  #dropHint(): void {
    if (!this.#answer.beforeHint) return;
    this.#droppedHint = this.#answer;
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
      case "unsure":
        if (last.state === "open" && last.format === format) return;
        break;
      case "cut":
        this.#wasCut = true;
        this.#answer = { format, state: "open" };
        return;
      case "begun":
        if (this.#possibleFailure) throw this.#possibleFailure.error;
        this.#wasCut ||= last.state === "open";
        break;
      default:
        this.#possibleFailure = undefined;
    }
    this.#answer = { format, state: state === "begun" ? "open" : state };
  }
}
