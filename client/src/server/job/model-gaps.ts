// Puts an empty line between two messages of a model, such as a remark before a tool call and the answer. Pure.

import type { ModelEvent } from "./model-events.ts";
import { isInsideText } from "./model-reasons.ts";

/** Returns the line breaks that two messages lack for an empty line between them. */
export function gapBetween(before: string, after: string): string {
  if (before === "" || after === "") return "";
  const breaks = `${/\n*$/.exec(before.slice(-2))?.[0]}${/^\n*/.exec(after)?.[0]}`;
  return "\n\n".slice(breaks.length);
}

/** For the blocks of one item: their texts, and undefined for each block that ends a message. */
export function joined(blocks: readonly (string | undefined)[]): ModelEvent & { readonly text: string } {
  let text = "";
  let dividesBefore = false;
  let isDivided = false;
  for (const block of blocks) {
    if (block === undefined) isDivided = true;
    if (!block) continue;
    dividesBefore ||= isDivided && text === "";
    text += (isDivided ? gapBetween(text, block) : "") + block;
    isDivided = false;
  }
  return { text, dividesBefore, dividesAfter: isDivided };
}

/** Follows the text of one part, which may come from several streams. */
export class Gaps {
  #lastCharacters = "";
  #isDivided = false;
  /** The model was stopped inside a message, so its next text continues that message. */
  #isInterrupted = false;
  #messageKey: unknown;
  #endedReplyId: unknown;

  /** Returns what to write before an item's piece. `event` is undefined for the application's own item. */
  before(piece: string, event: ModelEvent | undefined): string {
    if (event) this.#noteBeginning(event);
    const continues = this.#isInterrupted || (event?.replyId && event.replyId === this.#endedReplyId);
    const gap = event?.text && this.#isDivided && !continues ? gapBetween(this.#lastCharacters, piece) : "";
    if (piece) {
      this.#lastCharacters = (this.#lastCharacters + gap + piece).slice(-2);
      this.#isDivided = false;
      this.#isInterrupted = false;
    }
    if (event) this.#noteEnd(event);
    return gap;
  }

  endStream(): void {
    this.#isDivided = true;
    this.#endedReplyId = undefined;
  }

  #noteBeginning({ dividesBefore, state, messageKey = this.#messageKey }: ModelEvent): void {
    const isOtherMessage = this.#messageKey !== undefined && messageKey !== this.#messageKey;
    if (dividesBefore || isOtherMessage || state === "begun") this.#isDivided = true;
    this.#messageKey = messageKey;
  }

  #noteEnd({ text, dividesAfter, state, earlyStop, replyId }: ModelEvent): void {
    const isEnding = state === "ended" || state === "paused";
    if (dividesAfter || isEnding) this.#isDivided = true;
    if (dividesAfter || isEnding) this.#endedReplyId = text && !dividesAfter ? replyId : undefined;
    if (earlyStop && isInsideText(earlyStop)) this.#isInterrupted = true;
  }
}
