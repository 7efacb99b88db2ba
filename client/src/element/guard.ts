// Keeps a button that answers or cancels from taking a click that was meant for something else. It
// ignores activation for half a second after it appears or changes its meaning, and ignores the
// pointer for as long after it moves. No event reports a move, so its place is sampled.

/** Delays are counted in ticks, so that time in which the page is blocked or hidden does not count. */
const tickMillis = 100;
const delayTicks = 6;
/** A shift of so many pixels does not count. */
const tolerance = 4;
/** A button drifts if it has moved for so long, with no pause as long as this and no jump. */
const driftTicks = 15;

export interface GuardOptions {
  /** Text that keeps pushing it along does not disable it for long. */
  readonly mayDrift?: boolean;
  /** The field whose text it sends. A user who has typed there has seen the question, so only moves count. */
  readonly field?: HTMLElement;
}

interface Place {
  readonly rect: DOMRect;
  /** The sums of its ancestors' scroll positions and contents' heights. */
  readonly scrollLeft: number;
  readonly scrollTop: number;
  readonly scrollHeight: number;
}

const watched = new Set<Guard>();
let watching: AbortController | undefined;

function watch(guard: Guard): void {
  watched.add(guard);
  if (watching) return;
  const { signal } = (watching = new AbortController());
  const timer = setInterval(() => {
    for (const one of watched) if (!one.tick()) watched.delete(one);
    if (watched.size > 0) return;
    clearInterval(timer);
    watching?.abort();
    watching = undefined;
  }, tickMillis);
  for (const type of ["pointermove", "visibilitychange"]) {
    addEventListener(type, () => watched.forEach((one) => one.sample()), { capture: true, passive: true, signal });
  }
}

export class Guard {
  readonly #button: HTMLElement;
  readonly #options: GuardOptions;
  #isShown = false;
  #isEnabled = false;
  #meaning = "";
  /** At the last sample. Undefined while it cannot be seen. */
  #place: Place | undefined;
  /** How far it has shifted since its last move. */
  #shift = { x: 0, y: 0 };
  #newTicks = delayTicks;
  #movedTicks = 0;
  #ticksSinceMove = Infinity;
  #ticksSinceFirstMove = 0;
  /** A press counts only if the button was ready all the way from its beginning. */
  #press: { readonly isKey: boolean; isValid: boolean } | undefined;

  constructor(button: HTMLElement, options: GuardOptions = {}) {
    [this.#button, this.#options] = [button, options];
    button.addEventListener("pointerdown", () => this.#beginPress(false));
    for (const target of [button, options.field]) {
      target?.addEventListener("keydown", (event) => {
        if (event.key !== "Enter" && (event.key !== " " || target !== button)) return;
        if (event.repeat) {
          event.preventDefault();
        } // the key may have been held since an earlier button
        else this.#beginPress(true);
      });
    }
    button.addEventListener(
      "click",
      (event) => {
        this.sample();
        const { isKey = false, isValid = true } = this.#press ?? {};
        this.#press = undefined;
        if (isValid && this.#isReady(isKey)) return;
        event.preventDefault();
        event.stopImmediatePropagation();
      },
      { capture: true },
    );
  }

  /** `meaning` is anything that changes when a click would do something else. */
  draw(isShown: boolean, isEnabled: boolean, meaning = ""): void {
    if (isShown !== this.#isShown || meaning !== this.#meaning) this.#newTicks = delayTicks;
    [this.#isShown, this.#isEnabled, this.#meaning] = [isShown, isEnabled, meaning];
    if (isShown) watch(this);
    this.#apply();
  }

  /** Returns whether it needs further ticks. */
  tick(): boolean {
    this.#newTicks = Math.max(0, this.#newTicks - 1);
    this.#movedTicks = Math.max(0, this.#movedTicks - 1);
    this.#ticksSinceMove++;
    this.#ticksSinceFirstMove++;
    this.sample();
    return this.#isShown && this.#button.isConnected;
  }

  sample(): void {
    const before = this.#place;
    const place = placeOf(this.#button);
    this.#place = place;
    if (!before || !place) this.#newTicks = delayTicks;
    else this.#compare(before, place);
    this.#apply();
  }

  #compare(before: Place, { rect, scrollLeft, scrollTop, scrollHeight }: Place): void {
    const x = rect.x - before.rect.x;
    const y = rect.y - before.rect.y;
    const isScrolled = Math.hypot(x + scrollLeft - before.scrollLeft, y + scrollTop - before.scrollTop) < 1;
    // The user's own scrolling is no surprise. A page that follows its growing content is.
    if (isScrolled && scrollHeight === before.scrollHeight) return;
    this.#shift = { x: this.#shift.x + x, y: this.#shift.y + y };
    if (Math.hypot(this.#shift.x, this.#shift.y) <= tolerance) return;
    this.#shift = { x: 0, y: 0 };
    const isJump = !isScrolled && (Math.abs(x) >= rect.width || Math.abs(y) >= 2 * rect.height);
    if (isJump || this.#ticksSinceMove > driftTicks) this.#ticksSinceFirstMove = 0;
    this.#ticksSinceMove = 0;
    this.#movedTicks = this.#options.mayDrift && this.#ticksSinceFirstMove > driftTicks ? 0 : delayTicks;
  }

  #beginPress(isKey: boolean): void {
    this.sample();
    this.#press = { isKey, isValid: this.#isReady(isKey) };
  }

  /** The focus moves with the button, so a key cannot miss. */
  #isReady(isKey: boolean): boolean {
    const isTooNew = this.#newTicks !== 0 && this.#options.field === undefined;
    const mayMiss = !isKey && this.#movedTicks !== 0;
    return this.#isEnabled && !isTooNew && !mayMiss;
  }

  #apply(): void {
    const button = this.#button;
    const press = this.#press;
    if (press) press.isValid &&= this.#isReady(press.isKey);
    const disabled = `${!this.#isReady(true)}`;
    if (button.getAttribute("aria-disabled") !== disabled) button.setAttribute("aria-disabled", disabled);
    button.toggleAttribute("data-moved", this.#movedTicks > 0);
  }
}

function placeOf(button: HTMLElement): Place | undefined {
  const rect = button.getBoundingClientRect();
  if (rect.width === 0 || button.ownerDocument.hidden) return undefined;
  const place = { rect, scrollLeft: 0, scrollTop: 0, scrollHeight: 0 };
  for (let box = parentOf(button); box; box = parentOf(box)) {
    place.scrollLeft += box.scrollLeft;
    place.scrollTop += box.scrollTop;
    place.scrollHeight += box.scrollHeight;
  }
  return place;
}

const parentOf = (element: Element): Element | undefined =>
  element.assignedSlot ?? element.parentElement ?? (element.parentNode as ShadowRoot | null)?.host;
