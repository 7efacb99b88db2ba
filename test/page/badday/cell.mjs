// One cell of the table: a page with its own user, conversation and network.
import assert from "node:assert/strict";
import { Proxy } from "../../node/client/proxy.mjs";
import { MAY_HANG, sleep } from "../../node/until.mjs";
import { startRun } from "../../node/worker.mjs";

const recoveryMillis = 60_000;
const pollMillis = 500; // dozens of pages are polled at once

let count = 0;

export class Cell {
  user = `cell-${++count}`;
  host = `${this.user}.localhost`;
  server;
  proxy;
  tab;
  url;
  /** When the last short-lived token expires. */
  expiresAt = 0;
  #cachedToken;
  #isOpen = false;
  #conversation;
  #send;
  #published = 0;

  constructor(name, client, event) {
    this.name = name;
    this.client = client;
    this.event = event;
  }

  /** Opens the page, and returns when it receives statuses. */
  async open(t, { browser, server, sitePort }) {
    this.server = server;
    this.proxy = await Proxy.start(t, server.port);
    this.#conversation = await server.newConversation(this.user);
    this.#send = await this.#sender();
    this.url = `http://${this.host}:${sitePort}/`;
    this.tab = await browser.openWindow(t, this.url);
    await this.awaitFirstStatus();
    this.#isOpen = true;
  }

  async #sender() {
    if (this.client.run) {
      const run = await startRun(await this.server.service(), this.#conversation, this.client.run);
      return (text) => run.append("answer", text);
    }
    const publish = await this.server.publisher();
    return (text) => publish(this.#conversation, "tool", text);
  }

  html() {
    const address = `${this.host}:${new URL(this.proxy.ws).port}`;
    return this.client.html({ ws: `ws://${address}`, http: `http://${address}`, conversation: this.#conversation });
  }

  /** The application's cache keeps the token from before the event until it expires, or for `lateMillis` longer. */
  token() {
    const { tokenSeconds = 3_600, lateMillis = 0 } = this.event;
    if (!this.#isOpen && Date.now() >= this.expiresAt) {
      this.#cachedToken = this.server.sign(this.user, tokenSeconds);
      this.expiresAt = Date.now() + tokenSeconds * 1_000;
    }
    return Date.now() < this.expiresAt + lateMillis ? this.#cachedToken : this.server.sign(this.user, 3_600);
  }

  async publish(statuses = 1, bytes = 0) {
    for (let i = 0; i < statuses; i++) {
      await this.#send(`#${++this.#published}`.padEnd(bytes, " status") + "\n");
    }
  }

  /** The manual's code does not say when it has subscribed, so this publishes until a status arrives. */
  async awaitFirstStatus() {
    const publishing = async () => {
      await this.publish();
      await sleep(pollMillis / 2);
    };
    await this.until("page.numbers().length > 0", { between: publishing });
    await this.until(this.#hasNewest());
  }

  async awaitLiveStatus(deadline) {
    await this.publish();
    await this.until(this.#hasNewest(), { deadline });
  }

  #hasNewest() {
    return `page.numbers().includes(${this.#published})`;
  }

  /** Waits until an expression is true in the page, which may be navigating. */
  async until(expression, { deadline = Date.now() + MAY_HANG.timeout, between = () => sleep(pollMillis) } = {}) {
    while ((await this.tab.value(expression).catch(() => false)) !== true) {
      if (Date.now() > deadline) assert.fail(`${expression} is still false: ${await this.#describe()}`);
      await between();
    }
  }

  async #describe() {
    const state = await this.tab.value("({ last: page.numbers().slice(-5), warnings: page.warnings, lifecycle: page.lifecycle })");
    return JSON.stringify({ ...state, connections: this.proxy.connections });
  }

  async assertBehind() {
    assert.equal(await this.tab.value(this.#hasNewest()), false, "the event did not keep the statuses from the page");
  }

  /**
   * Checks that the page catches up, and then gets a live status. Retention removes nothing
   * during the test, so no client has a reason to report a gap. Returns the time that it took.
   */
  async assertRecovers(endedAt) {
    const deadline = endedAt + recoveryMillis;
    await this.until(this.#hasNewest(), { deadline });
    await this.awaitLiveStatus(deadline);
    const millis = Date.now() - endedAt;
    assert.ok(millis <= recoveryMillis, `the page took ${millis} ms to recover`);

    const shown = await this.tab.value("page.numbers()");
    const [first] = shown;
    const all = Array.from({ length: this.#published - first + 1 }, (_, i) => first + i);
    assert.deepEqual(this.client.mayRepeat ? [...new Set(shown)] : shown, all);
    return millis;
  }
}
