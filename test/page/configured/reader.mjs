// Does in Chromium what the manual and the example's README tell their reader to do.
// Each line of input names a step and its argument, and gets a line of output when it is done.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { entries, launch, link, newContext, shows } from "../chromium.mjs";

const browser = await launch();
const context = await newContext(browser);
const errors = [];
context.on("weberror", (event) => errors.push(String(event.error())));
const tabs = [await context.newPage(), await context.newPage()];
const [page] = tabs;
const click = (name) => page.getByRole("button", { name, exact: true }).click();
const allShow = (selector, pattern) => Promise.all(tabs.map((tab) => shows(tab.locator(selector), pattern, 240_000)));

/** The element's first run is the newest. */
async function decide(button, state, text) {
  const newest = "article:first-child";
  const [heading, output] = [`${newest} .head`, `${newest} .text`];
  const actions = `${newest} .button:not(.tool):visible`; // a log keeps its tools
  await allShow(heading, /^DeployWaiting/);
  await page.reload();
  await allShow(output, /^Checks passed\.\n$/);
  await click(button);
  await allShow(heading, state);
  await allShow(output, text);
  await allShow(actions, /^$/);
}

const steps = {
  async open(url) {
    for (const tab of tabs) await tab.goto(url);
    await allShow("#status", /./);
  },
  async openDemo(url) {
    await page.goto(url);
    await shows(link(page), /^Live$/);
  },
  async seeExport(url) {
    await page.goto(url);
    await shows(page.locator("article").filter({ hasText: "export-7" }), /Completed/);
  },
  seeInDemo: (text) => entries(page).filter({ hasText: text }).waitFor(),
  seeStatus: () => allShow("#status", /^It works$/),
  approve: () => decide("yes", /^DeployCompleted/, /^Checks passed\.\nDeployed\.\n$/),
  cancel: () => decide("Cancel", /^DeployCancelled/, /^Checks passed\.\n(?!.*Deployed)/s),
  async useExample(url) {
    await page.goto(url);
    await click("Sign in as alice");
    await click("New case");
    await page.locator(`[data-case=${await page.evaluate(() => location.hash.slice(1))}]`).waitFor();
    await page.getByLabel("Message", { exact: true }).fill("Refund order 1042");
    await page.keyboard.press("Enter");
    await click("Approve");
    await shows(page.locator(".messages"), /Refunded.*working days/s);
    await click("Export orders");
    await shows(page.locator(".job"), /Exporting page \d/);
    await click("Cancel");
    await page.getByRole("button", { name: "Export orders" }).waitFor();
  },
};

try {
  for await (const line of createInterface(process.stdin)) {
    const [name, argument] = line.split(" ");
    await steps[name](argument);
    assert.deepEqual(errors, []);
    console.log("done");
  }
} finally {
  console.error(...errors);
  await browser.close();
}
