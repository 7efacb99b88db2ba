// What the page of a read-only link says about its end, and what a visit leaves in the audit log.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, test } from "node:test";
import { until } from "../../node/until.mjs";
import { launch, openPage, shows } from "../chromium.mjs";
import { stateOf } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host;
before(async () => ([browser, host] = await Promise.all([launch(), startHost("runs { max_age: 48h }\n")])));
after(() => Promise.all([browser?.close(), host?.close()]));

const share = async (...args) => /http\S+\/share#\S+/.exec(await host.server.run("share", ...args))[0];

test("the page names the date of a run that goes before its link", async (t) => {
  const { c, start } = await host.team();
  await (await start("r")).end("completed");
  for (const [args, terms] of [
    [["r"], /valid until .*\. This run may be deleted from .* on\.$/],
    [[], /valid until .*\. Runs may be deleted from .* on\.$/],
    [["r", "--expires-in", "1d"], /valid until [^.]*$/],
  ]) {
    const page = await openPage(t, browser, { url: await share(c, ...args) });
    await shows(stateOf(page.locator("article")), /Completed/);
    await shows(page.locator("#terms"), terms);
  }
});

test("a visit is not counted as a refusal", async (t) => {
  const { c, start } = await host.team();
  await (await start("r")).end("failed");
  let received = "";
  const record = (page) =>
    page.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => (received += payload)));
  await openPage(t, browser, { url: await share(c, "r"), before: record });
  await until(() => received.includes('"failed"'), "the page to get its run");
  const authorization = `Bearer ${await host.server.sign("outsider", 3_600)}`;
  await fetch(`${host.server.http}/v1/conversations/${c}/history`, { headers: { authorization } });
  const { admin } = JSON.parse(await readFile(`${host.server.data}/endpoints.json`, "utf8"));
  const { token } = JSON.parse(await host.server.run("key", "create", "auditor", "--role", "operator", "--bearer", "--json"));
  const headers = { authorization: `Bearer ${token}` };
  const refusals = async () => (await fetch(`${admin}/v1/admin/audit?kind=refused`, { headers })).text();
  await until(async () => (await refusals()).includes("outsider"), "the record of a later refusal");
  assert.doesNotMatch(await refusals(), /statuswire-link/);
});
