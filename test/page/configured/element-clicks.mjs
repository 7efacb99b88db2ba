// <statuswire-run> with clicks that were meant for something else. The page's timers are held while
// such a click is made, so that a slow machine cannot make it a late one.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { launch, openPage, shows } from "../chromium.mjs";
import { startHost } from "../host.mjs";

let browser, host;
before(async () => ([browser, host] = await Promise.all([launch(), startHost()])));
after(() => Promise.all([browser?.close(), host?.close()]));

const button = (within, name) => within.getByRole("button", { name, exact: true });
const cardOf = (page, id) => page.getByRole("article", { name: `Run: ${id}`, exact: true });

async function open(t, content) {
  const prepare = () => {
    window.chosen = [];
    for (const type of ["answer", "cancel"]) document.addEventListener(`statuswire-${type}`, ({ detail }) => window.chosen.push(`${type} ${detail.run.id}`));
    const { setInterval: repeat } = window;
    window.setInterval = (tick, millis) => repeat(() => window.isHeld || tick(), millis);
  };
  const page = await openPage(t, browser, { url: host.page(content), before: (opened) => opened.addInitScript(prepare) });
  return { page, chosen: () => page.evaluate(() => window.chosen), hold: (isHeld) => page.evaluate((value) => (window.isHeld = value), isHeld) };
}

const isReady = (locator) => locator.and(locator.page().locator('[aria-disabled="false"]:not([data-moved])')).waitFor();

async function centreOf(locator) {
  const { x, y, width, height } = await locator.boundingBox();
  return [x + width / 2, y + height / 2];
}

describe("a click that was meant for something else", { concurrency: 2 }, () => {
  test("does not approve a question that has just appeared, or one that it has pushed away", async (t) => {
    const { tag, start } = await host.team();
    await (await start("small")).ask("q", "Refund 4 EUR?", ["yes", "no"]);
    const { page, chosen, hold } = await open(t, tag());
    const [small, large] = ["small", "large"].map((id) => button(cardOf(page, id), "yes"));
    await isReady(small);
    const resting = await centreOf(small);
    await page.mouse.move(...resting);
    await hold(true);
    await (await start("large")).ask("q", "Refund 4,000 EUR?", ["yes", "no"]);
    await large.waitFor();
    assert.deepEqual(await centreOf(large), resting);
    await page.mouse.down();
    await page.mouse.up();
    await large.press("Enter");
    await large.press("Space");
    await large.evaluate((element) => element.click());
    for (const other of [small, button(cardOf(page, "small"), "Cancel"), button(cardOf(page, "large"), "Cancel")]) await page.mouse.click(...(await centreOf(other)));
    assert.deepEqual(await chosen(), []);

    await small.press("Enter"); // the focus cannot miss a button that has moved
    await shows(cardOf(page, "small"), /answered: yes/);
    await hold(false);
    await large.click();
    await shows(cardOf(page, "large"), /answered: yes/);
  });

  test("does not count if its press began before the button moved or changed", async (t) => {
    const { tag, start } = await host.team();
    await start("r", { attempt: 1 });
    const { page, chosen, hold } = await open(t, tag('run="r"'));
    const cancel = button(page, "Cancel");
    const shift = (pixels) => page.locator("h1").evaluate((heading, value) => (heading.style.paddingTop = `${value}px`), pixels);
    const restart = async (attempt) => {
      await start("r", { attempt });
      await shows(page.locator(".attempt"), new RegExp(`${attempt}`));
    };
    await isReady(cancel);
    await cancel.hover();
    await hold(true);
    await shift(8);
    await page.mouse.down(); // still on the button
    await page.mouse.up();
    await hold(false);

    await isReady(cancel);
    await page.mouse.down();
    await restart(2);
    await isReady(cancel);
    await page.mouse.up();

    await cancel.focus();
    await page.keyboard.down("Space");
    await hold(true);
    await restart(3);
    await page.keyboard.up("Space");
    await page.keyboard.down("Enter");
    await hold(false);
    await isReady(cancel);
    await page.keyboard.down("Enter"); // it repeats
    await page.keyboard.up("Enter");
    assert.deepEqual(await chosen(), []);
    await page.keyboard.press("Enter");
    assert.deepEqual(await chosen(), ["cancel r"]);
  });

  test("is not assumed after scrolling, or while growing text pushes Cancel along", async (t) => {
    const { tag, start } = await host.team();
    await (await start("r")).ask("q", "Go?", ["Go"]);
    const { page, chosen, hold } = await open(t, tag('run="r"'));
    await page.locator("main").evaluate((main) => (main.style.height = "5000px"));
    await isReady(button(page, "Go"));
    await hold(true);
    await page.evaluate(() => scrollBy(0, 40));
    await page.mouse.click(...(await centreOf(button(page, "Go"))));
    assert.deepEqual(await chosen(), ["answer r"]);
    await shows(page.locator("article"), /answered: Go/);
    await hold(false);

    await page.evaluate(() => new Promise((resolve) => {
      const cancel = document.querySelector("statuswire-run").shadowRoot.querySelector(".cancel");
      let lines = 0;
      const growing = setInterval(() => {
        document.querySelector("h1").style.paddingTop = `${20 * ++lines}px`;
        if (lines < 25) return;
        clearInterval(growing);
        resolve(cancel.click());
      }, 100);
    }));
    assert.deepEqual(await chosen(), ["answer r", "cancel r"]);
  });
});
