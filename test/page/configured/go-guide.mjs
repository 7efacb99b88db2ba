// The application of docs/how-to/use-go.md, in Chromium. One export is enqueued already.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MAY_HANG } from "../../node/until.mjs";
import { launch, newContext, shows } from "../chromium.mjs";

test("an export is approved and downloaded", { timeout: 3 * MAY_HANG.timeout }, async (t) => {
  const browser = await launch();
  t.after(() => browser.close());
  const page = await (await newContext(browser)).newPage();
  const button = (name) => page.getByRole("button", { name, exact: true });

  async function approveAndDownload(count) {
    const exports = page.getByRole("article", { name: "Run: Export" });
    await exports.nth(count - 1).waitFor();
    const newest = exports.first();
    await newest.getByText("Waiting", { exact: true }).click();
    await newest.getByText("Orders", { exact: true }).waitFor(); // a button ignores a click while the steps push it down
    await button("yes").click();
    await shows(newest, /^ExportCompleted.*2 Completed/s);
    const url = await newest.getByRole("link", { name: "Download" }).evaluate(({ href }) => href);
    assert.equal(await (await fetch(url)).text(), "Customers,20\nOrders,20\n");
  }

  await page.goto(process.env.STATUSWIRE_HTTP);
  await approveAndDownload(1);
  await page.locator("form").getByRole("button").click();
  await approveAndDownload(2);
});
