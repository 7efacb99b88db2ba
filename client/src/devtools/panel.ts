// The panel: a button in a corner of the page, and what it opens. It is in a shadow root,
// where the page's styles do not reach it, nor its own the page.

import type { Client } from "../client.ts";
import type { Frames } from "./frames.ts";
import { type Entry, Journal } from "./journal.ts";

const styles = `
:host { position: fixed; right: 12px; bottom: 12px; z-index: 2147483647; font: 13px/1.45 system-ui, sans-serif; color: #17202b; color-scheme: light; }
button { font: inherit; padding: 6px 12px; border: 1px solid #8a94a3; border-radius: 8px; background: #fff; color: inherit; cursor: pointer; }
section { width: min(560px, calc(100vw - 24px)); max-height: min(70vh, 640px); overflow: auto; margin-bottom: 8px; padding: 12px 16px; box-sizing: border-box; border: 1px solid #8a94a3; border-radius: 12px; background: #fff; box-shadow: 0 8px 24px rgb(16 24 40 / 25%); }
h2 { margin: 12px 0 4px; font-size: 13px; } h2:first-child { margin-top: 0; } p { margin: 0; }
ol, ul { margin: 0; padding: 0; list-style: none; font: 12px/1.5 ui-monospace, monospace; overflow-wrap: anywhere; white-space: pre-wrap; }
.sent { color: #0b5d57; } .refused { color: #b42318; }
`;

/** Shows what the client does, until the answer is called. */
export function showPanel(client: Client, frames: Frames, parent: HTMLElement = document.body): () => void {
  const host = document.createElement("statuswire-devtools");
  const root = host.attachShadow({ mode: "open" });
  const style = element("style", styles);
  const panel = element("section");
  const button = element("button");
  panel.hidden = true;
  panel.id = "panel";
  panel.tabIndex = 0; // it scrolls
  panel.setAttribute("aria-label", "Statuswire devtools");
  button.type = "button";
  button.setAttribute("aria-controls", panel.id);
  root.append(style, panel, button);
  parent.append(host);

  let drawing: number | undefined;
  const draw = (): void => {
    drawing ??= requestAnimationFrame(() => {
      drawing = undefined;
      button.textContent = `Statuswire: ${client.state}`;
      button.setAttribute("aria-expanded", String(!panel.hidden));
      if (!panel.hidden) panel.replaceChildren(...contents(client, journal));
    });
  };
  const journal = new Journal(client, frames, draw);
  button.onclick = () => {
    panel.hidden = !panel.hidden;
    journal.watchUsage(!panel.hidden);
    draw();
  };
  draw();
  return () => {
    if (drawing !== undefined) cancelAnimationFrame(drawing);
    journal.stop();
    host.remove();
  };
}

function contents(client: Client, { usage, refusals, frames }: Journal): HTMLElement[] {
  const limits = Object.entries(usage?.limits ?? {}).filter(([, { limit }]) => limit >= 0);
  return [
    element("h2", "Connection"),
    element("p", client.reason === undefined ? client.state : `${client.state}: ${client.reason.message}`),
    element("h2", "Subscriptions"),
    list((usage?.subscriptions ?? []).map(({ subject, delivered }) => element("li", `${subject}  ${delivered} delivered`))),
    element("h2", "Limits"),
    list(limits.map(([name, { limit, left }]) => element("li", `${name}  ${left} of ${limit} left`))),
    element("h2", "Errors"),
    list(refusals.map((entry) => element("li", line(entry), "refused")).reverse()),
    element("h2", "Frames (newest first)"),
    list(frames.map((frame) => element("li", `${frame.isSent ? "→" : "←"} ${line(frame)}`, frame.isSent ? "sent" : "")).reverse()),
  ];
}

const line = ({ at, text }: Entry): string => `${at.toTimeString().slice(0, 8)} ${text.trimEnd()}`;

const list = (items: readonly HTMLElement[]): HTMLElement => {
  const all = element(items.length > 0 ? "ul" : "p", items.length > 0 ? "" : "none");
  all.append(...items);
  return all;
};

function element<K extends keyof HTMLElementTagNameMap>(name: K, text = "", className = ""): HTMLElementTagNameMap[K] {
  const made = document.createElement(name);
  made.textContent = text;
  made.className = className;
  return made;
}
