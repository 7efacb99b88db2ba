// A browser forgets the scroll positions and the focus within an element that is moved. It reports
// the move only afterwards, so they are recorded as they change.

export class Bookmark {
  readonly #root: ShadowRoot;
  /** Infinity for a box that is at its end, where text may be added meanwhile. */
  readonly #tops = new Map<Element, number>();
  #focused: Element | null = null;

  constructor(root: ShadowRoot) {
    this.#root = root;
    root.addEventListener(
      "scroll",
      ({ target }) => {
        const box = target as Element;
        if (box.isConnected) {
          this.#tops.set(box, box.scrollHeight - box.scrollTop - box.clientHeight < 1 ? Infinity : box.scrollTop);
        }
        for (const known of this.#tops.keys()) if (!root.contains(known)) this.#tops.delete(known);
      },
      { capture: true, passive: true },
    );
    const noteFocus = (): void => {
      if (root.isConnected) this.#focused = root.activeElement;
    };
    root.addEventListener("focusin", noteFocus);
    root.addEventListener("focusout", () => queueMicrotask(noteFocus)); // a removal causes this event too
  }

  /** It does not take the focus from another element. */
  restore(): void {
    for (const [box, top] of this.#tops) box.scrollTop = Math.min(top, box.scrollHeight);
    const { activeElement, body } = this.#root.ownerDocument;
    if (activeElement === body) (this.#focused as HTMLElement | null)?.focus({ preventScroll: true });
    this.#focused = this.#root.activeElement;
  }
}
