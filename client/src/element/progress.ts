// A line of text with a bar, for a run's progress or its finished steps.

import { make, setText } from "./dom.ts";
import { fill, type Labels } from "./labels.ts";
import { rounded } from "./words.ts";

export class ProgressView {
  readonly #labels: Labels;
  readonly #text = make("bdi", "note");
  readonly #count = make("bdi", "note count");
  readonly #bar = make("progress", "bar");
  readonly element = make("div", "progress", this.#text, this.#count, this.#bar);

  constructor(labels: Labels) {
    this.#labels = labels;
    this.#count.setAttribute("aria-hidden", "true"); // the bar has it as its name
  }

  /** There is a bar only if `step` and `total` are numbers. They come from a worker's metadata. */
  draw(text: string, step?: unknown, total?: unknown): void {
    const hasBar = typeof step === "number" && typeof total === "number" && Number.isFinite(step + total) && total > 0;
    const numbers = hasBar && { step: rounded(Math.min(Math.max(step, 0), total)), total: rounded(total) };
    const count = numbers ? fill(this.#labels.progress, numbers) : "";
    this.element.hidden = text === "" && !hasBar;
    this.#bar.hidden = !hasBar;
    setText(this.#text, text);
    setText(this.#count, count !== "" && text.includes(count) ? "" : count);
    if (!hasBar) return;
    Object.assign(this.#bar, { max: total, value: step });
    this.#bar.setAttribute("aria-label", count);
  }

  /** Moves the bar without changing the count. */
  fillTo(fraction: number): void {
    this.#bar.value = fraction * this.#bar.max;
  }

  /** From 0 to 1. */
  get fraction(): number {
    return this.#bar.hidden ? 0 : Math.max(0, this.#bar.position);
  }
}
