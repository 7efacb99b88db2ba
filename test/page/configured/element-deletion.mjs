// With access in the token, the element drops a deleted conversation's runs, and shows later ones.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../node/until.mjs";
import { startRun } from "../../node/worker.mjs";
import { launch, openPage, shows } from "../chromium.mjs";
import { notice } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host;
before(async () => ([browser, host] = await Promise.all([launch(), startHost("directory { kind: token }\n")])));
after(() => Promise.all([browser?.close(), host?.close()]));

for (const [c, attributes] of [["alone", 'run="r"'], ["listed", ""]]) {
  test(`a run that is ${c} leaves with its conversation, and its id is used again`, async (t) => {
    const { server } = host;
    const service = await server.service();
    const start = async (text) => {
      const run = await startRun(service, c, "r");
      await run.publish("tool", `${text} status`);
      await run.append("answer", `${text} text`);
    };
    host.routes.set(`/token-${c}`, async () => [200, await server.sign("ann", 3_600, { conversations: [c] })]);
    await start("old");
    const tag = `<statuswire-run conversation="${c}" token-url="/token-${c}" ${attributes}></statuswire-run>`;
    const page = await openPage(t, browser, { url: host.page(tag) });
    const content = () => page.locator("statuswire-run").evaluate(({ shadowRoot }) => shadowRoot.querySelector(".stack").textContent);
    await shows(page.locator(".run"), /Running.*old text.*old status/s);

    await server.run("conversation", "delete", c);
    await notice(page).waitFor();
    await until(async () => !/old (text|status)/.test(await content()), "the deleted text to leave the page");
    assert.equal(await page.locator(".run:visible").count(), 0);

    await start("new");
    await shows(page.locator(".run"), /Running.*new text.*new status/s);
    assert.doesNotMatch(await content(), /old (text|status)/);
    assert.equal(await notice(page).count(), 0);
  });
}
