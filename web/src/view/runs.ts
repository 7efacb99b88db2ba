// The section with the conversation's runs, or with the one run that the page's address names.

import { RunElement } from "@statuswire/client/element";
import { addressOf, linkedRun, readWatched } from "../address.ts";
import type { Model } from "../model.ts";
import { find, setHidden } from "./dom.ts";

export function makeRunsView(): (model: Model) => void {
  const section = find("runs", HTMLElement);
  const all = find("all-runs", HTMLAnchorElement);
  const element = new RunElement();
  element.setAttribute("limit", "2");
  return ({ conversation, runs }) => {
    const [watched, run] = [readWatched(location.href), linkedRun(location.href)];
    const isShown = runs !== null && conversation === watched.conversation && (runs.hasRuns || run !== "");
    setHidden(section, !isShown);
    if (!isShown) return element.remove();
    const list = addressOf(location.href, watched, "");
    all.href = list;
    all.hidden = run === "";
    element.client = runs.client;
    element.setAttribute("conversation", conversation);
    element.setAttribute("run-url", `${list}&run={run}`);
    if (run === "") element.removeAttribute("run");
    else element.setAttribute("run", run);
    if (!element.isConnected) section.append(element);
  };
}
