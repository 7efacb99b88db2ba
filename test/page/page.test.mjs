import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { newConversation, newUser, startService, statuswire } from "../node/server.mjs";
import { entries, launch, link, openPage, shows, watchAs } from "./chromium.mjs";

let browser;
let service;
before(async () => {
  browser = await launch();
  service = await startService();
});
after(async () => {
  await service?.close();
  await browser?.close();
});

/** A conversation of alice, watched; nobody else publishes into it. */
async function watchOwn(t, options) {
  const page = await openPage(t, browser, options);
  const c = await newConversation("alice");
  await shows(link(page), /^Live$/);
  await watchAs(page, "alice", c);
  await shows(page.locator("#where"), new RegExp(c));
  await shows(page.locator("#categories"), /info/);
  return { page, c };
}

test("the demo is live on opening", async (t) => {
  const page = await openPage(t, browser, { reducedMotion: "no-preference" });
  await shows(link(page), /^Live$/);
  const drawn = await entries(page).count();
  await page.waitForFunction((n) => document.querySelectorAll("#entries > li").length > n, drawn);
});

test("a status is drawn with its category, words, progress and details", async (t) => {
  const { page, c } = await watchOwn(t);
  await service.publish(c, "engine", "Processing query…", { metadata: { step: 1, total_steps: 3, model: "small" }, priority: "high" });
  await shows(entries(page), /engine.*high Processing query….*1 of 3.*model/s);
  const bar = entries(page).locator("progress");
  assert.deepEqual(await bar.evaluate((element) => [element.value, element.max]), [1, 3]);
  await shows(page.locator("#board article", { hasText: "engine" }), /Processing query…/);
});

test("what was published before is there at once, and nothing is drawn twice", async (t) => {
  const page = await openPage(t, browser);
  const c = await newConversation("alice");
  for (const text of ["old one", "last one"]) await service.publish(c, "tool", text);
  await watchAs(page, "alice", c);
  await shows(entries(page), /last one/);
  await service.publish(c, "tool", "live one");
  await shows(entries(page), /live one/);
  assert.equal(await entries(page).count(), 2);
});

test("a category switched off stops, and switched on catches up", async (t) => {
  const { page, c } = await watchOwn(t);
  const engine = page.getByRole("switch", { name: "engine" });
  await engine.uncheck();
  await service.publish(c, "engine", "unheard");
  await service.publish(c, "info", "marker");
  await shows(entries(page), /marker/);
  assert.doesNotMatch((await entries(page).allTextContents()).join(), /unheard/);
  await shows(page.locator("#board article", { hasText: "engine" }), /off/);
  await engine.check();
  await shows(entries(page), /unheard/);
});

test("what comes of a category while its switch is on the way to the server is there when it is on again", async (t) => {
  let way = Promise.resolve();
  const { page, c } = await watchOwn(t, {
    before: (opened) => opened.routeWebSocket(/\/ws$/, (socket) => {
      const server = socket.connectToServer();
      socket.onMessage((message) => void way.then(() => server.send(message)));
    }),
  });
  await service.publish(c, "info", "subscribed");
  await shows(entries(page), /subscribed/);
  let open;
  way = new Promise((resolve) => (open = resolve));
  const engine = page.getByRole("switch", { name: "engine" });
  await engine.uncheck();
  await service.publish(c, "engine", "under way");
  await service.publish(c, "info", "marker");
  await shows(entries(page), /marker/);
  assert.equal(await entries(page).count(), 2);
  open();
  await engine.check();
  await service.publish(c, "engine", "after it");
  await shows(entries(page), /after it/);
  assert.deepEqual((await entries(page).allTextContents()).join().match(/after it|under way/g), ["after it", "under way"]);
});

test("a stranger's conversation is refused in words, and one's own works after it", async (t) => {
  const page = await openPage(t, browser);
  await entries(page).first().waitFor();
  await watchAs(page, "mallory", "demo");
  await shows(page.locator("#conversation-notice"), /“demo” was not found, or you do not have access.*ask its owner/s);
  await shows(link(page), /^Live$/);
  assert.equal(await entries(page).count(), 0);
  await watchAs(page, "alice", "demo");
  await entries(page).first().waitFor();
});

test("a wrong token is refused in words", async (t) => {
  const page = await openPage(t, browser);
  await page.selectOption("#user", { label: "Other (enter a token)" });
  await page.fill("#token", "nonsense");
  await page.fill("#conversation", "demo");
  await page.click("#watch");
  await shows(page.locator("#link-notice"), /The token was rejected.*Token malformed/s);
  await shows(link(page), /^Refused$/);
  assert.doesNotMatch(page.url(), /nonsense/);
  await page.getByRole("button", { name: "Enter a token" }).click();
  assert.equal(await page.evaluate(() => document.activeElement.id), "token");
});

test("a typed token works as well", async (t) => {
  const { user, token } = await newUser("carol");
  const c = await newConversation(user);
  const page = await openPage(t, browser);
  await page.selectOption("#user", { label: "Other (enter a token)" });
  await page.fill("#token", token);
  await page.fill("#conversation", c);
  await page.click("#watch");
  await shows(page.locator("#where"), new RegExp(c));
  await service.publish(c, "info", "hello carol");
  await shows(entries(page), /hello carol/);
});

test("a form without what it needs says so", async (t) => {
  const page = await openPage(t, browser);
  await watchAs(page, "alice", "no spaces allowed");
  await shows(page.locator("#form-error"), /conversation id has/i);
  assert.equal(await page.evaluate(() => document.activeElement.id), "conversation");
});

test("access lost while watching is told, once, and the page stays connected", async (t) => {
  const { user } = await newUser("bob");
  const shared = await newConversation(user, "--member", "alice");
  const page = await openPage(t, browser);
  await watchAs(page, "alice", shared);
  await shows(page.locator("#categories"), /info/);
  await statuswire("conversation", "remove", shared, "--member", "alice");
  await shows(page.locator("#conversation-notice"), /no longer have access.*removed from it/s);
  await page.locator("#board article.is-off", { hasText: "engine" }).waitFor();
  await shows(link(page), /^Live$/);
  await page.click("#watch");
  await shows(page.locator("#conversation-notice"), /was not found, or you do not have access/);
});

test("watching the same conversation again changes nothing", async (t) => {
  const { page, c } = await watchOwn(t);
  await service.publish(c, "info", "first");
  await shows(entries(page), /first/);
  await page.click("#watch");
  await service.publish(c, "info", "second");
  await shows(entries(page), /second/);
  assert.equal(await entries(page).count(), 2);
});

test("of two conversations chosen in a row the last one wins", async (t) => {
  const { page } = await watchOwn(t);
  const [first, last] = [await newConversation("alice"), await newConversation("alice")];
  await page.evaluate((ids) => {
    for (const id of ids) {
      document.getElementById("conversation").value = id;
      document.getElementById("watch").click();
    }
  }, [first, last]);
  await shows(page.locator("#where"), new RegExp(last));
  await service.publish(first, "info", "of the first");
  await service.publish(last, "info", "of the last");
  await shows(entries(page), /of the last/);
  assert.equal(await entries(page).count(), 1);
});

test("a hostile status stays text", async (t) => {
  const { page, c } = await watchOwn(t);
  const hostile = `<img src=x onerror="document.title='owned'"><script>document.title='owned'</script>`;
  await service.publish(c, "info", hostile, { metadata: { "<b>key</b>": hostile } });
  await shows(entries(page), /<img src=x/);
  assert.equal(await page.locator("main img, main script, main b").count(), 0);
  assert.doesNotMatch(await page.title(), /owned/);
});

test("many statuses never grow the page beyond its bound", async (t) => {
  const { page, c } = await watchOwn(t);
  await Promise.all(Array.from({ length: 300 }, (_, i) => service.publish(c, "progress", `number ${i}`)));
  await shows(page.locator("#timeline-foot"), /300 received/);
  assert.equal(await entries(page).count(), 200);
});

test("a pause holds the timeline and says what waits", async (t) => {
  const { page, c } = await watchOwn(t);
  await page.getByRole("button", { name: "Pause" }).click();
  await service.publish(c, "info", "later");
  const resume = page.getByRole("button", { name: "Resume (1 new)" });
  await resume.waitFor();
  assert.equal(await entries(page).count(), 0);
  await resume.click();
  await shows(entries(page), /later/);
});

test("a lost connection is told, comes back by itself and brings what was missed", async (t) => {
  const sockets = [];
  let away = false;
  const { page, c } = await watchOwn(t, {
    before: (opened) => opened.routeWebSocket(/\/ws$/, (socket) => {
      if (away) return void socket.close({ code: 1001 }); // the next attempt may come at once
      const server = socket.connectToServer();
      sockets.push({ socket, server });
    }),
  });
  await service.publish(c, "info", "before the cut");
  await shows(entries(page), /before the cut/);
  const { socket, server } = sockets.at(-1);
  away = true;
  await server.close({ code: 1000 });
  await socket.close({ code: 1001, reason: "cut by the test" });
  await shows(link(page), /^Reconnecting…$/);
  await service.publish(c, "info", "while away");
  away = false;
  await shows(link(page), /^Live$/);
  await shows(entries(page), /while away/);
  await service.publish(c, "info", "back again");
  await shows(entries(page), /back again/);
  assert.equal(await entries(page).count(), 3);
});

test("disconnecting ends the connection and says so", async (t) => {
  const page = await openPage(t, browser);
  await shows(link(page), /^Live$/);
  await page.click("#disconnect");
  await shows(link(page), /^Disconnected$/);
  assert.equal(await page.evaluate(() => document.activeElement.id), "watch");
});

test("a reload, a bookmark and the back button bring back what was watched", async (t) => {
  const { page, c } = await watchOwn(t);
  await service.publish(c, "info", "of the first");
  const bookmark = page.url();
  const other = await newConversation("alice");
  await watchAs(page, "alice", other);
  await shows(page.locator("#where"), new RegExp(other));
  await page.reload();
  await shows(page.locator("#where"), new RegExp(other));
  await page.goBack();
  await shows(page.locator("#where"), new RegExp(c));
  await shows(entries(page), /of the first/);
  await page.goForward();
  await shows(page.locator("#where"), new RegExp(other));
  await shows((await openPage(t, browser, { url: bookmark })).locator("#where"), new RegExp(c));
});

test("a typed token is in no address, and a reload goes on with it until one disconnects", async (t) => {
  const { user, token } = await newUser("dave");
  const c = await newConversation(user);
  const page = await openPage(t, browser);
  await page.selectOption("#user", { label: "Other (enter a token)" });
  await page.fill("#token", token);
  await page.fill("#conversation", c);
  await page.click("#watch");
  await shows(page.locator("#where"), new RegExp(c));
  assert.equal(new URL(page.url()).search, `?conversation=${c}`);
  await page.reload();
  await shows(page.locator("#categories"), /info/);
  await page.click("#disconnect");
  await page.reload();
  assert.equal(await page.inputValue("#token"), "");
});

test("the command to send one oneself is the one that works here", async (t) => {
  const { page, c } = await watchOwn(t);
  await page.getByText("Publish a status").click();
  const command = await page.locator("#publish-command").textContent();
  assert.ok(command.startsWith(`XDG_CONFIG_HOME=${process.env.STATUSWIRE_DATA} nats --context service pub -J status.${c}.info `), command);
});

test("an error that the work has left behind is no news any more", async (t) => {
  const { page, c } = await watchOwn(t);
  const tile = page.locator("#board article", { hasText: "error" });
  const longAgo = { timestamp: new Date(Date.now() - 60_000).toISOString() };
  await service.publish(c, "error", "The service did not answer", longAgo);
  await shows(tile, /^error.*The service did not answer$/);
  await service.publish(c, "tool", "It answered at the second try");
  await shows(tile, /No recent errors.*Last: The service did not answer/);
});
