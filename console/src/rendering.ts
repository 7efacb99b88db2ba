// Views refresh at any moment. This keeps a refresh from costing the user a click or the focus.

import { options } from "preact";

/** A browser without moveBefore takes the focus from an element whose row moves. */
function renderKeepingFocus(render: () => void): void {
  const focused = document.activeElement;
  render();
  if (focused instanceof HTMLElement && focused !== document.body && document.activeElement === document.body) focused.focus({ preventScroll: true });
}

/** Renders wait while a control is pressed, because the click is lost if the control moves before the release. */
export function protectInputFromRenders(): void {
  let pressed = false;
  let waiting: (() => void) | undefined;
  const flush = (): void => {
    const render = waiting;
    if (pressed || !render) return;
    waiting = undefined;
    renderKeepingFocus(render);
  };
  options.debounceRendering = (render) => {
    waiting = render;
    queueMicrotask(flush);
  };
  addEventListener("pointerdown", ({ button, target }) => {
    pressed = button === 0 && target instanceof Element && target.closest("a, button, summary") !== null;
  });
  // A menu or another window may swallow the release.
  for (const type of ["pointerup", "pointercancel", "contextmenu", "keydown", "blur"]) {
    addEventListener(type, () => {
      pressed = false;
      setTimeout(flush); // after the click
    });
  }
}
