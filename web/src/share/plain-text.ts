// A link does not say whether a run's text is Markdown, so its reader can turn that off.

import type { RunElement } from "@statuswire/client/element";

/** Shows the switch once the element has shown Markdown. */
export function offerPlainText(element: RunElement): void {
  const label = document.getElementById("plain") as HTMLLabelElement;
  const checkbox = label.control as HTMLInputElement;
  const root = element.shadowRoot as ShadowRoot;
  checkbox.addEventListener("change", () => (element.markdown = !checkbox.checked));
  new MutationObserver((_, observer) => {
    label.hidden = !root.querySelector(".markdown");
    if (!label.hidden) observer.disconnect();
  }).observe(root, { childList: true, subtree: true });
}
