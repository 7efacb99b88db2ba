// One row of a part's text, with the number of the line that begins there.

import { arrange, make } from "./dom.ts";
import type { Span } from "./row.ts";

export class RowView {
  readonly element = make("span", "");
  #drawn: readonly Span[] = [];

  draw(spans: readonly Span[], number: Element | undefined): void {
    const known = this.element.querySelectorAll("span");
    const children: Element[] = spans.map(({ text, style }, i) => {
      const child = known[i];
      const before = this.#drawn[i];
      if (child && before?.style === style && text.startsWith(before.text)) {
        (child.firstChild as Text).appendData(text.slice(before.text.length));
        return child;
      }
      const span = make("span", "", text);
      Object.assign(span.style, style); // a Content-Security-Policy allows this, unlike the attribute
      return span;
    });
    if (number && spans.length > 0) children.unshift(number);
    arrange(this.element, children);
    this.#drawn = spans;
  }
}
