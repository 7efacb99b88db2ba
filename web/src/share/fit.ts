// Gives a run's text the height that the rest of the page leaves in the window.

/** With many steps or statuses, the text keeps this share of the window, and the page scrolls. */
const leastShare = 0.6;

export function fitText(element: HTMLElement): void {
  const fit = (): void => {
    const heights = Array.from(element.shadowRoot?.querySelectorAll("[part~=text]") ?? [], (box) => box.getBoundingClientRect().height);
    const rest = document.body.getBoundingClientRect().height - Math.max(0, ...heights);
    element.style.setProperty("--statuswire-text-height", `${Math.floor(Math.max(innerHeight - rest, innerHeight * leastShare))}px`);
  };
  new ResizeObserver(() => requestAnimationFrame(fit)).observe(document.body); // an observer must not resize its own target
  addEventListener("resize", fit);
}
