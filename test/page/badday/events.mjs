// The table's columns. `run` puts a page through the event, publishes meanwhile, and returns at
// the event's end. `verify` runs after the recovery, and checks that the event has happened.
import assert from "node:assert/strict";
import { sleep, until } from "../../node/until.mjs";

const isLong = Boolean(process.env.LONG_EVENTS);
const resumeWindowMillis = 120_000;

const sleepUntil = (time) => sleep(Math.max(0, time - Date.now()));
const hasRecorded = (cell, name) => cell.tab.value(`page.lifecycle.includes("${name}")`);

async function setVisibility(cell, state) {
  await cell.tab.setWindowState(state === "hidden" ? "minimized" : "normal");
  await cell.until(`document.visibilityState === "${state}"`);
}

const hasSession = async ({ server, user }) => (await server.run("session", "list", "--json", "--user", user)) !== "";

// The resume window begins when the token expires, or else when the server misses a pong.
const longSleep = {
  tokenSeconds: isLong ? 60 : 12,
  async run(cell) {
    await setVisibility(cell, "hidden");
    cell.proxy.refuse(true);
    cell.proxy.silence();
    await cell.tab.freeze();
    await cell.publish(3);
    await sleepUntil(cell.expiresAt + 1_000);
    await until(async () => !(await hasSession(cell)), "the server to end the session");
    await sleep(resumeWindowMillis + (isLong ? 15_000 : 3_000));
    await cell.publish(3);
    await cell.assertBehind();
    cell.proxy.refuse(false);
    await cell.tab.wake();
    await setVisibility(cell, "visible");
  },
  verify: async (cell) => assert.ok(await hasRecorded(cell, "frozen"), "the page was not frozen"),
};

const deadConnection = {
  async run(cell) {
    cell.proxy.silence();
    await cell.publish(3);
    await cell.assertBehind();
  },
};

// The link stays slow. The event ends when the link could have carried the statuses' text.
const slowLink = {
  statuses: 350,
  bytes: 2_000,
  bytesPerSecond: 128_000 / 8,
  statusesFor({ maxBytes = Infinity }) {
    return Math.min(this.statuses, maxBytes / this.bytes);
  },
  async run(cell) {
    const { bytes, bytesPerSecond } = this;
    const statuses = this.statusesFor(cell.client);
    await cell.awaitLiveStatus(); // the page has finished loading
    cell.proxy.refuse(true);
    cell.proxy.cut();
    await cell.publish(statuses, bytes);
    cell.proxy.throttle(bytesPerSecond);
    cell.proxy.refuse(false);
    const transferMillis = (1_000 * statuses * bytes) / bytesPerSecond;
    const end = Date.now() + transferMillis;
    await sleep(transferMillis / 2);
    await cell.assertBehind();
    await sleepUntil(end);
  },
  // A second download would end so close to the limit that the cell would pass now and then.
  verify({ proxy, client }) {
    const times = proxy.throttledBytes / (this.statusesFor(client) * this.bytes);
    assert.ok(times >= 1 && times < 2, `the link carried ${times.toFixed(1)} times the statuses' text`);
  },
};

const lateToken = {
  tokenSeconds: 30,
  lateMillis: 15_000,
  async run(cell) {
    await sleepUntil(cell.expiresAt + 2_000);
    await cell.publish(3);
    await sleepUntil(cell.expiresAt + 5_000);
    await cell.assertBehind();
    await sleepUntil(cell.expiresAt + this.lateMillis);
  },
};

// The pages are kept out until the statuses are stored, so that only a replay can deliver them.
const restart = {
  /** Runs once, when all pages of the event are open. */
  async onServer(server, cells) {
    for (const cell of cells) cell.proxy.refuse(true);
    await server.kill("SIGTERM");
    await sleep(isLong ? 30_000 : 5_000);
    await server.launch();
  },
  async run(cell) {
    await cell.publish(3);
    await cell.assertBehind();
    cell.proxy.refuse(false);
  },
};

const back = {
  async run(cell) {
    await cell.tab.navigate(`${cell.url}other`);
    await cell.until(`document.title === "Another page"`);
    await cell.publish(3);
    await sleep(isLong ? 45_000 : 5_000);
    await cell.tab.value("void setTimeout(() => history.back())");
    await cell.until(`location.pathname === "/" && page.lifecycle.length > 0`);
  },
  verify: async (cell) => assert.ok(await hasRecorded(cell, "restored"), "the page did not come from the back/forward cache"),
};

/** The longest come first, because the pages open in this order. */
export const events = {
  "a long sleep": longSleep,
  "a slow link": slowLink,
  "a dead connection": deadConnection,
  "a late token": lateToken,
  "a server restart": restart,
  Back: back,
};

/** Other ways in which a Phoenix page closes its socket. */
export const phoenixEvents = {
  "a hidden tab": {
    async run(cell) {
      await setVisibility(cell, "hidden");
      await cell.tab.value("new Promise((resolve) => socket.disconnect(resolve))");
      await cell.publish(3);
      await setVisibility(cell, "visible");
      await cell.assertBehind();
      await cell.tab.value("socket.onOpen(() => {}), socket.connect()"); // the callback uses up a ref
    },
  },
  "disconnect() and connect()": {
    async run(cell) {
      await cell.tab.value("socket.disconnect(), socket.connect()");
      await cell.publish(3);
    },
  },
  "a reload": {
    async run(cell) {
      await cell.tab.value("page.isOld = true, void setTimeout(() => location.reload())");
      await cell.until("!page.isOld");
      await cell.awaitFirstStatus();
    },
    verify: async (cell) => assert.deepEqual(await cell.tab.value("page.firstCategories"), []),
  },
};
