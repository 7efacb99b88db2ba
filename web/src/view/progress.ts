// The bar for metadata.step of metadata.total_steps, with its words.

import { rounded } from "../../../client/src/element/words.ts";
import type { Progress } from "../status.ts";
import { make } from "./dom.ts";

export function makeProgress({ step, total }: Progress): HTMLElement {
  const bar = document.createElement("progress");
  bar.max = total;
  bar.value = step;
  bar.setAttribute("aria-label", `Step ${rounded(step)} of ${rounded(total)}`);
  const words = make("span", "progress-words", `${rounded(step)} of ${rounded(total)}`);
  words.setAttribute("aria-hidden", "true");
  return make("div", "progress", bar, words);
}
