// Markdown while it streams, in several scripts, and behind a read-only link.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, openPage, shows } from "../chromium.mjs";
import { checkLooks } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host;
before(async () => ([browser, host] = await Promise.all([launch(), startHost()])));
after(() => Promise.all([browser?.close(), host?.close()]));

for (const [name, beginning, piece] of [
  ["list", "- [docs](/docs)\n- two", "\n\n- more"],
  ["table", "| a |\n|---|\n| [docs](/docs) and a wide cell |", "\n| more"],
  ["paragraph", "See [docs](/docs)", " **and** more"],
]) {
  test(`a link takes clicks while its ${name} grows`, async (t) => {
    const { tag, start } = await host.team();
    const worker = await start("r");
    await worker.append("answer", beginning);
    const page = await openPage(t, browser, { url: host.page(tag('run="r" markdown')) });
    await page.getByRole("link").evaluate((link) => {
      window.clicks = 0;
      link.addEventListener("click", (event) => {
        event.preventDefault();
        window.clicks++;
      });
    });
    await page.getByRole("link").hover();
    for (let n = 0; n < 10; n++) {
      await page.mouse.down();
      await worker.append("answer", piece + n);
      await shows(page.locator(".markdown"), new RegExp(`more${n}`));
      await page.mouse.up();
    }
    assert.equal(await page.evaluate(() => window.clicks), 10);
  });
}

test("a shared answer is Markdown or plain text, and each paragraph has its direction", async (t) => {
  const { c, start } = await host.team();
  const text = "2*3*4 = 24, of course.\n\nمرحبا بالعالم!\n\n**注意：**请先备份。\n\n- שלום עולם!\n- Hello!\n\n> שלום";
  await (await start("r")).append("answer", text);
  const page = await openPage(t, browser, { url: /http\S+/.exec(await host.server.run("share", c, "r"))[0] });
  await shows(page.locator(".markdown"), /^2\*3\*4 = 24.*!注意：请/);
  const blocks = page.locator(".markdown :is(li, blockquote), .markdown > p");
  const directions = await blocks.evaluateAll((all) => all.map((block) => getComputedStyle(block).direction));
  assert.deepEqual(directions, ["ltr", "rtl", "ltr", "rtl", "ltr", "rtl"]);
  await checkLooks(page, "shared-answer");
  await page.getByLabel("Plain text").check();
  await shows(page.locator(".text"), /\*\*注意/);
  assert.equal(await page.locator(".text").textContent(), text);
  assert.ok((await page.getByText("مرحبا").boundingBox()).x > (await page.getByText("of course").boundingBox()).x + 50);
});
