// <statuswire-run> while its application shares and removes conversations by token.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { Proxy } from "../../node/client/proxy.mjs";
import { until } from "../../node/until.mjs";
import { startRun } from "../../node/worker.mjs";
import { launch, openPage, shows } from "../chromium.mjs";
import { notice } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host, service;
let users = 0;
before(async () => {
  [browser, host] = await Promise.all([launch(), startHost("directory { kind: token }\n")]);
  service = await host.server.service();
});
after(() => Promise.all([browser?.close(), host?.close()]));

/** A page that shows the user's own conversation, which has a run, as has the one that may be shared. */
async function begin(t, attributes = "") {
  const user = `bob${users++}`;
  const [own, shared] = [`${user}-own`, `${user}-shared`];
  const workers = { [own]: await startRun(service, own, "r"), [shared]: await startRun(service, shared, "r") };
  const sign = () => host.server.sign(user, 600, { conversations: site.ids, iat: Math.floor(Date.now() / 1_000), jti: undefined });
  const site = { user, own, shared, ids: [own], token: sign, errors: [], network: await Proxy.start(t, host.server.port) };
  host.routes.set(`/${user}`, async () => [200, await site.token()]);
  const tag = `<statuswire-run server="${site.network.ws}" conversation="${own}" run="r" token-url="/${user}" ${attributes}></statuswire-run>`;
  const page = await openPage(t, browser, {
    url: host.page(tag, { connect: "* ws:" }),
    before: async (opened) => {
      await opened.exposeFunction("report", (kind) => site.errors.push(kind));
      await opened.addInitScript(() => addEventListener("statuswire-error", ({ detail }) => window.report(detail.error.kind)));
    },
  });
  const element = (id) => page.locator(`statuswire-run[conversation="${id}"]`);
  const isLive = async (id) => {
    const text = `at ${performance.now()}`;
    await workers[id].append("answer", text);
    await shows(element(id).locator("article"), new RegExp(text));
  };
  const add = (id) => page.evaluate((conversation) => {
    const copy = document.querySelector("statuswire-run").cloneNode();
    copy.conversation = conversation;
    document.querySelector("main").append(copy);
  }, id);
  await isLive(own);
  return Object.assign(site, { page, element, isLive, add, renew: () => element(own).evaluate((node) => node.renewToken()) });
}

describe("with access in the token", { concurrency: 2 }, () => {
  test("a second element's conversation goes on after a reconnect", async (t) => {
    const { own, shared, ids, network, add, isLive } = await begin(t);
    ids.push(shared);
    await add(shared);
    await isLive(shared);
    network.cut();
    await until(() => network.connections === 2, "the second connection");
    await isLive(shared);
    await isLive(own);
  });

  test("an element follows a share, a removal and a second share", async (t) => {
    const { own, shared, ids, errors, element, add, renew, isLive } = await begin(t, `labels='{"accessEnded":"Removed."}'`);
    await add(shared);
    await shows(notice(element(shared)), /^This does not exist, or you do not have access to it\./);
    ids.push(shared);
    await isLive(shared);
    ids.pop();
    await renew();
    await shows(notice(element(shared)), /^Removed\./);
    await until(() => errors.includes("not_theirs") && errors.includes("access_ended"), () => `both causes in ${errors}`);
    assert.equal(await element(shared).locator("article:visible").count(), 0);
    ids.push(shared);
    await isLive(shared);
    await isLive(own);
  });

  test("a revocation removes one conversation, and ends the page only if its token returns", async (t) => {
    const site = await begin(t);
    const { user, own, shared, ids, errors, page, element, add, isLive } = site;
    ids.push(shared);
    await add(shared);
    await isLive(shared);
    const card = await element(own).locator("article").elementHandle();
    ids.pop();
    await host.server.run("token", "revoke", "--user", user);
    await shows(notice(element(shared)), /^You no longer have access to this\./);
    await isLive(own);
    assert.ok(await card.evaluate((node) => node.isConnected), "the other conversation was drawn again");

    const warnings = [];
    page.on("console", (message) => warnings.push(message.text()));
    const cached = await site.token();
    site.token = () => cached;
    await host.server.run("token", "revoke", "--user", user);
    await shows(notice(element(own)), /^Your session has ended\. Sign in again\./);
    await until(() => errors.includes("token_revoked"), "the cause");
    assert.match(warnings.join(), /token revoked/);
  });
});
