// What a person sees when something is in the way: what is so, and what helps. Each
// test has servers and networks of its own, and mostly waits.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { connect } from "node:net";
import { after, before, describe, test } from "node:test";
import { Proxy } from "../../node/client/proxy.mjs";
import { Server } from "../../node/client/statuswire.mjs";
import { entries, launch, link, openPage, shows, stopClock, takeShot, watchWith } from "../chromium.mjs";

const viewport = { width: 1100, height: 640 };

let browser;
before(async () => (browser = await launch()));
after(() => browser?.close());

/** A user with a conversation, and who publishes into it. */
async function team(server) {
  const { user, token } = await server.newUser();
  const c = await server.newConversation(user);
  const publish = await server.publisher();
  return { user, token, c, say: (text) => publish(c, "info", text) };
}

const http = (server) => server.ws.replace(/^ws/, "http");
const linkNotice = (page) => page.locator("#link-notice:visible");
const conversationNotice = (page) => page.locator("#conversation-notice:visible");

describe("what is in the way is told, and goes by itself", { concurrency: 3 }, () => {
  test("a limit that passes is one notice that counts down, and the second tab begins by itself", async (t) => {
    const server = await Server.start(t, "limits { grant_changes: 1 }\n");
    const { user, token, c, say } = await team(server);
    // Everything slow comes before the first grant change, which starts the limit's minute.
    const [first, second] = await Promise.all([1, 2].map(() => openPage(t, browser, { url: http(server), viewport })));
    const otherToken = await server.run("token", "--user", user, "--ttl", "30m");
    await say("for the first");
    await watchWith(first, token, c);
    await shows(entries(first), /for the first/);
    // Another token has another grant, and extending it is the user's second grant change.
    await watchWith(second, otherToken, c);
    await shows(conversationNotice(second), /Too many changes within a minute.*in \d\d s/s);
    await takeShot(second, "limited");
    const left = async () => Number(/in (\d+) s/.exec(await conversationNotice(second).textContent())[1]);
    const before = await left();
    await second.waitForFunction((n) => Number(/in (\d+) s/.exec(document.getElementById("conversation-notice").textContent)?.[1]) < n, before - 1);
    assert.equal(await second.locator(".notice:visible").count(), 1);
    await say("for both");
    await shows(entries(first), /for both/);
    await shows(entries(second), /for both/, 150_000);
    assert.equal(await conversationNotice(second).count(), 0);
  });

  test("a restart is told on a phone too, and what came meanwhile is shown", async (t) => {
    const server = await Server.start(t);
    const { token, c, say } = await team(server);
    const page = await openPage(t, browser, { url: http(server), viewport: { width: 360, height: 640 }, colorScheme: "dark" });
    await watchWith(page, token, c);
    await say("before");
    await shows(entries(page), /before/);
    await server.kill("SIGTERM");
    await shows(linkNotice(page), /The server (is restarting|is not responding).*Nothing is lost/s);
    assert.equal(await linkNotice(page).evaluate((element) => element.getBoundingClientRect().bottom < innerHeight), true, "it is out of sight");
    await takeShot(page, "restart");
    await shows(linkNotice(page), /is not responding.*(Next attempt in \d+ s|Trying now)/s);
    await takeShot(page, "away");
    await server.launch();
    await linkNotice(page).getByRole("button", { name: "Try now" }).click({ timeout: 2_000 }).catch(() => {}); // it may be back already
    await shows(link(page), /^Live$/);
    assert.equal(await page.evaluate(() => document.activeElement !== document.body || document.activeElement.matches(":focus")), true);
    await say("after");
    await shows(entries(page), /after.*before/s);
    assert.equal(await linkNotice(page).count(), 0);
  });

  test("a page that has slept asks whether its connection lives, and opens another", async (t) => {
    const server = await Server.start(t);
    const { token, c, say } = await team(server);
    const network = await Proxy.start(t, server.port);
    const page = await openPage(t, browser, { url: http(network), viewport, before: ({ clock }) => clock.install() });
    await watchWith(page, token, c);
    await say("before");
    await shows(entries(page), /before/);
    await stopClock(page);
    network.silence();
    await say("while it slept");
    await page.evaluate(() => document.dispatchEvent(new Event("resume")));
    await page.clock.runFor(3_000); // of the 4 s that it waits for an answer
    await shows(linkNotice(page), /Checking the connection.*suspended/s);
    await takeShot(page, "asleep");
    await page.clock.resume();
    await shows(entries(page), /while it slept.*before/s);
    await shows(link(page), /^Live$/);
  });

  test("forty clicks on the categories are refused by nobody", async (t) => {
    const server = await Server.start(t, "metrics: http\n");
    const { token, c, say } = await team(server);
    const page = await openPage(t, browser, { url: http(server) });
    await watchWith(page, token, c);
    const switches = page.getByRole("switch");
    await shows(page.locator("#categories-summary"), /6 of 6 on/);
    for (let click = 0; click < 36; click++) await switches.nth(click % 6).click(); // all off, all on, …
    for (const i of [0, 0, 1, 1]) await switches.nth(i).click();
    await say("still there");
    await shows(entries(page), /still there/);
    const refused = (await server.metrics()).match(/^statuswire_refusals_total\{.*$/gm).filter((line) => !line.endsWith(" 0"));
    assert.deepEqual([refused, await conversationNotice(page).count()], [[], 0]);
  });

  test("an expired token is told, and with a fresh one it goes on", async (t) => {
    const server = await Server.start(t);
    const { user, token, c, say } = await team(server);
    await say("before");
    const page = await openPage(t, browser, { url: http(server), viewport });
    await watchWith(page, await server.sign(user, 25), c); // it has to outlast the form and the login
    await shows(entries(page), /before/);
    await shows(linkNotice(page), /Your token has expired.*new token/s);
    await takeShot(page, "expired");
    await page.getByRole("button", { name: "Enter a token" }).click();
    await page.keyboard.type(token);
    await page.keyboard.press("Enter");
    await shows(link(page), /^Live$/);
    await say("after");
    await shows(entries(page), /after/);
  });

  test("one tab too many connects as soon as another is closed", async (t) => {
    const server = await Server.start(t, "limits { connections_per_user: 1 }\n");
    const { token, c } = await team(server);
    const [first, second] = [await openPage(t, browser, { url: http(server) }), await openPage(t, browser, { url: http(server), viewport })];
    await watchWith(first, token, c);
    await shows(link(first), /^Live$/);
    await watchWith(second, token, c);
    await shows(linkNotice(second), /Too many tabs are open.*Close one/s);
    await takeShot(second, "crowded");
    await first.close();
    await shows(link(second), /^Live$/);
  });

  test("an address that the server does not know as its own is told, with the settings that mend it", async (t) => {
    const server = await Server.start(t);
    const { token, c } = await team(server);
    const page = await openPage(t, browser, { url: await renamingProxy(t, server.port), viewport });
    await watchWith(page, token, c);
    await shows(linkNotice(page), /does not allow connections from this origin.*allowed_origins/s);
    await takeShot(page, "refused");
  });
});

/** A proxy that asks the server by another name than the browser did, as nginx does unless it is told. Answers its URL. */
async function renamingProxy(t, port) {
  const proxy = createServer();
  const pass = (near, { method, url, headers }, body) => {
    const far = connect(port, "127.0.0.1");
    const lines = Object.entries({ ...headers, host: "upstream", connection: headers.upgrade ? "Upgrade" : "close" }).map(([name, value]) => `${name}: ${value}\r\n`);
    far.write(`${method} ${url} HTTP/1.1\r\n${lines.join("")}\r\n`);
    far.write(body);
    far.pipe(near).pipe(far);
    near.on("error", () => far.destroy());
    far.on("error", () => near.destroy());
  };
  proxy.on("request", (request) => pass(request.socket, request, ""));
  proxy.on("upgrade", (request, socket, head) => pass(socket, request, head));
  await new Promise((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    proxy.closeAllConnections();
    proxy.close();
  });
  return `http://127.0.0.1:${proxy.address().port}`;
}
