// What the timelines of examples/ have to do, however they were built and served.
import assert from "node:assert/strict";
import { shows } from "./chromium.mjs";

/**
 * Uses the timeline of the conversation `demo` that a page shows, as a person does who
 * filters it and loads the page again. `publish` says what a service does, `name` marks
 * its statuses; without `persists` the list is not there again after the reload.
 */
export async function useTimeline(page, publish, name, { persists = true } = {}) {
  const items = page.locator("li");
  await shows(page.getByRole("status").first(), /^connected\s*$/);
  await publish("demo", "progress", `${name} at two`, { metadata: { step: 2, total_steps: 3 } });
  await shows(items, new RegExp(`progress: ${name} at two`));
  assert.ok(await page.locator("progress").isVisible());
  await shows(page.locator("p"), /Here: .*alice/);

  await page.getByLabel("Show").selectOption("info");
  await publish("demo", "tool", `${name} left out`);
  await publish("demo", "info", `${name} shown`);
  const seen = items.filter({ visible: true });
  await shows(seen, new RegExp(`info: ${name} shown`));
  assert.doesNotMatch((await seen.allTextContents()).join("\n"), /^(?!info: )/m);
  await page.getByLabel("Show").selectOption("");
  await shows(seen, new RegExp(`tool: ${name} left out`));
  if (!persists) return;
  const before = await items.allTextContents();
  await page.reload();
  await shows(items, new RegExp(`progress: ${name} at two[^]*tool: ${name} left out[^]*info: ${name} shown`));
  const after = await items.allTextContents();
  // The list holds the newest 100, so the oldest may have made way for new ones.
  const marker = (list) => list.findIndex((text) => text.includes(`${name} at two`));
  const dropped = after.length < 100 ? 0 : marker(before) - marker(after);
  assert.deepEqual(after.slice(0, before.length - dropped), before.slice(dropped));
}

/** What a server has refused, by its own count: lines of its metrics. */
export const refusals = (metrics) => metrics.match(/^statuswire_refusals_total\{.*$/gm).filter((line) => !line.endsWith(" 0"));
