// The DOM operations that the element's views share. They take text, and never markup.

/** `names` are the classes, and also the names for `::part()`. */
export function make<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  names: string,
  ...children: readonly (Node | string)[]
): HTMLElementTagNameMap[K] {
  const element = document.createElement(tag);
  setNames(element, names);
  element.append(...children);
  return element;
}

export function setNames(element: Element, names: string): void {
  if (element.className === names) return;
  element.className = names;
  element.setAttribute("part", names);
}

/** A button does nothing while it is `aria-disabled`. Unlike `disabled`, that keeps the focus on it. */
export function makeButton(names: string, label: Node | string, onClick: () => void): HTMLButtonElement {
  const button = make("button", names, label);
  button.type = "button";
  button.addEventListener("click", () => button.getAttribute("aria-disabled") === "true" || onClick());
  return button;
}

/** Leaves an equal text alone, so that it stays selected and is not announced twice. */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

/** Makes these the children, and leaves alone those that are in order: a move loses focus and scroll position. */
export function arrange(parent: Element, children: readonly Element[]): void {
  const wanted = new Set(children);
  for (const child of Array.from(parent.children)) if (!wanted.has(child)) child.remove();
  let next = parent.firstElementChild;
  for (const child of children) {
    if (child === next) next = next.nextElementSibling;
    else parent.insertBefore(child, next);
  }
}

/** Makes a change. If that removes or hides the focused element within `area`, `fallback` gets the focus. */
export function keepingFocus(area: Element, fallback: HTMLElement, change: () => void): void {
  const focused = area.querySelector<HTMLElement>(":focus");
  change();
  if (!focused) return;
  const target = focused.isConnected && !focused.closest("[hidden]") ? focused : fallback;
  if (!target.matches(":focus")) target.focus({ preventScroll: true });
}

/** To the page, a key's target is the element and not a field, so its shortcuts would take what the user types. */
function hideTyping(event: KeyboardEvent): void {
  const isCommand = event.metaKey || (event.ctrlKey && !event.altKey); // Ctrl with Alt is AltGr
  if (!isCommand && event.key !== "Escape" && event.key !== "Tab") event.stopPropagation();
}

/** Keeps what is typed in a field from the page's shortcuts. */
export function keepKeys(input: HTMLInputElement): void {
  for (const type of ["keydown", "keypress", "keyup"] as const) input.addEventListener(type, hideTyping);
}
