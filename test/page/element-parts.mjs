// How tests find the parts of <statuswire-run>, and check its looks.
import assert from "node:assert/strict";
import axe from "axe-core";
import { takeShot } from "./chromium.mjs";

export const button = (within, name) => within.getByRole("button", { name, exact: true });
export const stateOf = (card) => card.locator("> .head > .state");
export const stepOf = (page, title) => page.getByRole("article", { name: `Step: ${title}`, exact: true });
export const notice = (page) => page.locator(".notice:visible");

export async function checkLooks(page, name) {
  await page.evaluate(axe.source);
  for (const [colorScheme, width] of [["light", 1100], ["dark", 1100], ["dark", 360], ["light", 360]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });
    const { violations } = await page.evaluate(() => window.axe.run({ preload: false }));
    assert.deepEqual(violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`)), [], colorScheme);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `the page scrolls sideways at ${width} px`);
    await takeShot(page, `element-${name}-${colorScheme}-${width}`);
  }
}
