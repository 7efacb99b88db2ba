// examples/assistant in Chromium, with the packed client and the default limits.
// If BACKEND_PYTHON names an interpreter, it uses the back end in Python.
import assert from "node:assert/strict";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import axe from "axe-core";
import { createPublisher } from "../../../client/dist/server.js";
import { freePort } from "../../node/client/port.mjs";
import { Server } from "../../node/client/statuswire.mjs";
import { MAY_HANG } from "../../node/until.mjs";
import { Application, buildPage, eventually, example } from "../assistant.mjs";
import { isShort, launch, openPage, shows, takeShot } from "../chromium.mjs";

const slow = { timeout: 6 * MAY_HANG.timeout };

let browser;
before(async () => {
  [browser] = await Promise.all([launch(), buildPage()]);
}, slow);
after(() => browser?.close());

class Tab {
  isOffline = false;

  static async open(t, { url }, user, options = {}) {
    // Chromium's offline mode leaves open WebSockets alone.
    const closeSocketsWhenOffline = () => {
      window.WebSocket = class extends WebSocket {
        constructor(...args) {
          super(...args);
          addEventListener("offline", () => this.close(), { once: true });
        }
      };
    };
    const page = await openPage(t, browser, { url, before: (one) => one.addInitScript(closeSocketsWhenOffline), ...options });
    await page.getByRole("button", { name: `Sign in as ${user}` }).click();
    await page.locator("[data-online=true]").waitFor();
    return Object.assign(new Tab(), { page, user });
  }

  get id() {
    return new URL(this.page.url()).hash.slice(1);
  }

  async go(id) {
    await this.page.locator(`nav a[href="#${id}"]`).click();
    await this.page.locator(`[data-case=${id}]`).waitFor();
  }

  async send(text) {
    await this.page.getByLabel("Message", { exact: true }).fill(text);
    await this.page.keyboard.press("Enter");
  }

  /** Resolves with the case's id once it is in the sidebar. */
  async create(text) {
    const previous = this.id;
    await this.page.getByRole("button", { name: "New case" }).click();
    await eventually(() => this.id !== previous);
    await this.page.locator(`[data-case=${this.id}]`).waitFor();
    await this.send(text);
    await this.page.locator(`nav a[href="#${this.id}"]`).waitFor({ state: "attached" });
    return this.id;
  }

  /** Clicks a button if it is there and enabled now, and says whether it was. */
  press(name, within = "main") {
    return this.page.evaluate(([text, selector]) => {
      const button = [...document.querySelectorAll(`${selector} button`)].find(({ textContent, ariaDisabled }) => textContent === text && ariaDisabled !== "true");
      button?.click();
      return button !== undefined;
    }, [name, within]);
  }

  async setOffline(isOffline) {
    await this.page.context().setOffline((this.isOffline = isOffline));
  }

  isIdle = () => this.page.locator("[role=log][aria-busy=false]").waitFor();

  /** Undefined while it is loading or an answer is under way. */
  transcript() {
    return this.page.evaluate(() => (document.querySelector("[role=log][aria-busy=false]") ? [...document.querySelectorAll(".messages li")].map(({ textContent }) => textContent) : undefined));
  }

  sidebar() {
    return this.page.evaluate(() => Object.fromEntries([...document.querySelectorAll("nav a")].map((link) => [link.hash.slice(1), ["b", ".badge", ".preview"].map((part) => link.querySelector(part)?.textContent ?? "")])));
  }
}

/** A linear congruential generator. The function returns an integer below its argument. */
function randomOf(seed) {
  let state = seed;
  return (bound) => Math.floor(((state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0) / 2 ** 32) * bound);
}

test("at most 80 lines concern Statuswire", async () => {
  const names = ["start.js", ...(await Promise.all(["src", "server"].map(async (folder) => (await readdir(join(example, folder))).map((name) => join(folder, name))))).flat()];
  const texts = await Promise.all(names.map((name) => readFile(join(example, name), "utf8")));
  const lines = texts.filter((text) => /@statuswire\/|STATUSWIRE_/.test(text)).flatMap((text) => text.trimEnd().split("\n"));
  assert.ok(lines.length > 20 && lines.length <= 80, `${lines.length} lines, with comments and blank lines`);
});

describe("the assistant", { concurrency: true }, () => {
  test("three tabs of two users agree after a random walk", slow, async (t) => {
    const seed = Number(process.env.STATUSWIRE_SEED ?? 4);
    const random = randomOf(seed);
    const pick = (list) => list[random(list.length)];
    const port = await freePort();
    const server = await Server.start(t, `allowed_origins: ["http://127.0.0.1:${port}"]`);
    const token = await server.run("key", "create", "assistant", "--role=service", "--bearer", "--manage-conversations", "--conversation=case-");
    const secret = await readFile(join(server.data, "keys", "token.secret"), "utf8");
    const application = await Application.start(t, process.env.BACKEND_PYTHON ? "python/main.py" : "server/main.js", port, { STATUSWIRE_URL: server.http, STATUSWIRE_TOKEN: token, STATUSWIRE_SECRET: secret });
    const stored = createPublisher({ url: server.http, token });
    const tabs = await Promise.all(["alice", "alice", "bob"].map((user) => Tab.open(t, application, user)));
    const cases = await Promise.all(tabs.map((tab, n) => tab.create(`Where is order ${n}?`)));
    const stops = []; // the user and the case of each Stop
    let orders = cases.length;
    let decisions = 0;

    const online = async (tab) => (await tab.setOffline(false), tab);
    const send = (tab, verb) => tab.send(`${verb} order ${orders++}`);
    /** Sends whenever the chat is idle, until the condition holds: another turn may be in the way. */
    const provoke = (tab, verb, holds) => eventually(async () => {
      // In this order: if an answer ended between the two reads, the message would withdraw its question.
      const isIdle = await tab.transcript();
      if (await holds()) return true;
      if (isIdle) await send(tab, verb);
      return false;
    }, `${holds} in ${tab.id}`);
    const running = async (tab) => (await stored.listRuns(tab.id, { exclusive: "chat", states: ["running"] })).runs.find((run) => !run.cancelRequested);
    const runsOf = async (id) => Promise.all((await stored.listRuns(id, { limit: 100 })).runs.map((run) => stored.getRun(id, run.id)));
    const meet = async (tab, id) => {
      const pair = [tab, pick(tabs.filter((other) => other !== tab))];
      for (const one of pair) await (await online(one)).go(id);
      return pair;
    };
    const actions = {
      // An offline tab has no form if it could not load its history.
      send: async (tab, verb = pick(["Refund", "Find", "Find"])) => (await tab.page.locator("form").count()) && send(tab, verb),
      "send in two tabs": async (tab) => Promise.all((await meet(tab, pick(cases))).map((one) => send(one, "Find"))),
      switch: (tab) => tab.go(pick(cases)),
      reload: async (tab) => (await online(tab)).page.reload(),
      "go offline": (tab) => tab.setOffline(true),
      async "approve in two tabs"(tab) {
        const pair = await meet(tab, pick(cases));
        const names = ["Approve", ++decisions === 2 ? "Deny" : "Approve"];
        for (let question; !question?.answer; ) {
          let call;
          await provoke(tab, "Refund", async () => (call = await tab.page.evaluate(() => document.querySelector("[data-state=approval-requested]")?.dataset.call)));
          const card = `[data-call="${call}"]`;
          await pair[1].page.locator(card).waitFor();
          // A Stop or a kill between a decision and its tool rightly leaves it undone, so the walk waits here.
          await eventually(async () => {
            await Promise.all(pair.map((one, n) => one.press(names[n], card)));
            return pair[0].page.locator(`${card}[data-state^=output-]`).count();
          }, `the decision of ${card}`);
          const runs = await runsOf(tab.id);
          question = runs.flatMap((run) => Object.values(run.questions)).find(({ metadata }) => metadata.tool_call === call);
          // A message from an earlier step may have been on its way. Nothing else may cost the decision.
          const newest = runs.find((run) => run.exclusive === "chat");
          const asking = runs.find((run) => Object.values(run.questions).includes(question));
          assert.ok(question?.answer || asking?.metadata.turn !== newest.id, `the decision of ${card} was lost`);
        }
      },
      async stop(tab) {
        await (await online(tab)).go(pick(cases.slice(1))); // nobody ever stops the first case
        // An answer may end just before the Stop. Then it is tried again.
        for (let isStopped = false; !isStopped; ) {
          let victim;
          await provoke(tab, "Audit", async () => (victim = await running(tab)) && tab.press("Stop"));
          stops.push(`${tab.user} ${tab.id}`);
          await eventually(async () => (victim = await stored.getRun(tab.id, victim.id, { parts: false })).state !== "running" || victim.cancelRequested);
          isStopped = victim.cancelRequested;
        }
      },
      async "kill the worker"(tab) {
        // An answer may end just before the kill. Then it is tried again.
        for (let victim; victim === undefined; await application.launch()) {
          await provoke(await online(tab), "Audit", () => running(tab));
          await application.kill();
          victim = await running(tab);
        }
      },
      async "restart the server"(tab) {
        await provoke(await online(tab), "Find", () => running(tab));
        await server.kill(pick(["SIGKILL", "SIGTERM"]));
        await server.launch();
      },
    };
    const counts = { send: 8, "send in two tabs": 2, switch: 8, reload: 3, "go offline": 3, "approve in two tabs": 3, stop: 2, "kill the worker": 1, "restart the server": 1 };
    const deck = Object.entries(counts).flatMap(([name, count]) => Array(count).fill(name));
    const walk = Array.from([...deck], () => [deck.splice(random(deck.length), 1)[0], pick(tabs)]);
    t.diagnostic(`STATUSWIRE_SEED=${seed}: ${walk.map(([name]) => name).join(", ")}`);
    for (const [name, tab] of walk) await actions[name](tab).catch((error) => assert.fail(`${name}: ${error.stack}`));

    // Each tab first shows the case that it is in, as the walk has left it.
    await Promise.all(tabs.map(online));
    for (const id of cases) await eventually(async () => (await stored.listRuns(id, { states: ["running"] })).runs.length === 0, `the runs of ${id} to end`);
    const fresh = await Tab.open(t, application, "bob");
    const agree = async (some, read) => {
      let values;
      await eventually(async () => (values = await Promise.all(some.map(read))).every((value) => value !== undefined && isDeepStrictEqual(value, values[0])), () => JSON.stringify(values, null, 1));
      return values[0];
    };
    for (const tab of tabs) await agree([(await fresh.go(tab.id), fresh), tab], (one) => one.transcript());
    const approved = [];
    const cancels = [];
    for (const id of cases) {
      await Promise.all([fresh, ...tabs].map((tab) => tab.go(id)));
      const transcript = await agree([fresh, ...tabs], (tab) => tab.transcript());
      const runs = await runsOf(id);
      const questions = runs.flatMap((run) => Object.values(run.questions));
      const own = questions.filter(({ answer }) => answer?.value === "yes").map(({ metadata }) => metadata.tool_call);
      approved.push(...own);
      cancels.push(...runs.filter((run) => run.exclusive === "chat" && (run.cancelRequested || run.state === "cancelled")).map((run) => `${run.cancelledBy} ${id}`));
      const turns = runs.filter((run) => run.exclusive === "chat").toReversed();
      // A worker that is killed before it has stored the message has not accepted it either.
      for (const { parts, state, cancelRequested } of turns) assert.ok(parts.input || state === "timed_out" || cancelRequested);
      const sent = new Set(turns.filter(({ parts }) => parts.input).map(({ title }) => title));
      assert.deepEqual(transcript.filter((line) => !line.startsWith("Assistant")).map((line) => line.replace(/^(alice|bob)/, "")), [...sent]);
      const isWaiting = questions.some(({ state }) => state === "open");
      assert.equal(await fresh.page.getByRole("button", { name: "Approve" }).count(), Number(isWaiting));
      await eventually(async () => (await fresh.sidebar())[id][1] === (isWaiting ? "Needs approval" : ""), async () => JSON.stringify(await fresh.sidebar()));
      t.diagnostic(`${transcript.length} messages; turns: ${turns.map(({ state, parts }) => (parts.input ? state : `${state} without input`))}`);
    }
    const sidebar = await agree([fresh, ...tabs], (tab) => tab.sidebar());
    for (const [title, , preview] of Object.values(sidebar)) assert.match(`${title} ${preview}`, /^Where is order \d\? [A-Z…][^{}]*$/);
    assert.ok(approved.length > 0);
    assert.deepEqual((await application.refunds()).toSorted(), approved.toSorted());
    for (const cancel of cancels) assert.ok(cancels.filter((one) => one === cancel).length <= stops.filter((one) => one === cancel).length, `${cancel} was cancelled without Stop`);
  });

  test("a click on a button that has just appeared does nothing, and a tab follows a sign-out in another", slow, async (t) => {
    const application = await Application.start(t, "start.js", await freePort(), { EXPORT_PAGES: 6_000 });
    const tab = await Tab.open(t, application, "alice");
    const { page } = tab;
    const button = (name) => page.getByRole("button", { name, exact: true });
    await page.evaluate(() => {
      const clicked = new WeakSet();
      new MutationObserver(() => {
        for (const one of document.querySelectorAll("button")) if (/^(Approve|Cancel)$/.test(one.textContent) && !clicked.has(one) && clicked.add(one)) one.click();
      }).observe(document.body, { subtree: true, childList: true, characterData: true });
    });
    await tab.create("Refund order 7");
    await button("Export orders").click();
    await shows(page.locator(".job"), /Exporting page ([4-9]|\d\d)/);
    await button("Deny").click();
    await shows(page.locator(".tool"), /Not refunded/);
    assert.deepEqual(await application.refunds(), []);

    await page.request.delete(`${application.url}api/session`);
    await page.evaluate(() => dispatchEvent(new Event("focus")));
    await button("Sign in as bob").waitFor();
  });

  test("one command starts it, it looks right, and 100 clicks through 20 conversations meet no limit", { ...slow, skip: isShort && "test-browser and check-python run it" }, async (t) => {
    const application = await Application.start(t, "start.js", await freePort(), { EXPORT_PAGES: process.env.STATUSWIRE_SHOTS ? 60 : 6_000 });
    const { metrics } = JSON.parse(await readFile(join(application.data, "endpoints.json"), "utf8"));
    const refusals = async () => (await (await fetch(metrics)).text()).match(/^statuswire_refusals_total\{.*$/gm).filter((line) => !line.endsWith(" 0"));
    const [alice, bob] = await Promise.all(["alice", "bob"].map((user) => Tab.open(t, application, user, { viewport: { width: 1180, height: 680 } })));
    const ask = async (n, text) => {
      const messages = [{ id: "first", role: "user", parts: [{ type: "text", text }] }];
      assert.equal((await bob.page.request.post(`${application.url}api/cases/case-${n}/messages`, { data: { after: null, messages } })).status(), 202);
    };

    const texts = ["Has order 877 been delivered?", "Refund order 951", "Customer asks about order 1013", "Check the parcel of order 998"];
    for (const [n, text] of texts.entries()) await ask(n, text);
    const id = await alice.create("Where is order 1042?");
    await shows(alice.page.locator(".messages"), /was cracked\.$/);
    await bob.go(id);
    await bob.isIdle();
    await bob.send("Then please refund order 1042");
    await alice.page.getByRole("button", { name: "Approve" }).waitFor();
    await bob.go("case-2");
    await bob.page.getByRole("button", { name: "Export orders" }).click();
    await alice.page.getByRole("button", { name: "Export orders" }).click();
    await shows(alice.page.locator(".job"), process.env.STATUSWIRE_SHOTS ? /Exporting page [2-5]\d/ : /Exporting page \d/);
    const phone = { width: 390, height: 760 };
    const looks = process.env.STATUSWIRE_SHOTS ? [["light", {}], ["dark", { colorScheme: "dark" }], ["phone", { colorScheme: "light" }, phone]] : [];
    for (const [name, media, size] of looks) {
      await alice.page.emulateMedia(media);
      if (size) await alice.page.setViewportSize(size);
      await takeShot(alice.page, `assistant-${name}`);
    }
    for (const { page } of [alice, bob]) {
      await page.getByRole("button", { name: "Cancel" }).click();
      await page.getByRole("button", { name: "Export orders" }).waitFor();
    }
    await eventually(async () => (await bob.sidebar())["case-2"][1] === "");
    await alice.page.evaluate(axe.source);
    await alice.page.setViewportSize(phone);
    for (const colorScheme of ["light", "dark"]) {
      await alice.page.emulateMedia({ colorScheme });
      const { violations } = await alice.page.evaluate(() => window.axe.run({ runOnly: ["wcag2a", "wcag2aa"] }));
      assert.deepEqual(violations.map((one) => `${one.id}: ${one.nodes[0].html}`), []);
    }
    assert.ok(await alice.page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    await alice.page.getByLabel("All cases").click();
    await takeShot(alice.page, "assistant-phone-cases");
    await alice.page.close();

    for (let n = texts.length; n < 20; n++) await ask(n, `Where is order ${n}?`);
    const earlier = await refusals(); // the new case, before it existed
    for (let click = 0; click < 100; click++) {
      const n = (click * 7) % 20;
      await bob.page.locator(`nav a[href="#case-${n}"]`).dispatchEvent("click");
      await shows(bob.page.locator(`[data-case=case-${n}] .messages`), new RegExp(`order (\\d+).*AssistantOrder \\1 `));
    }
    await ask(0, "ignored: the case has moved on").then(assert.fail, (error) => assert.equal(error.actual, 409));
    await bob.isIdle();
    await bob.send("Where is order 77?");
    await shows(bob.page.locator(".messages"), /Order 77 .*was cracked\.$/);
    assert.deepEqual(await refusals(), earlier);
    assert.deepEqual(earlier.filter((line) => /_changes|subscriptions|categories|too_many/.test(line)), []);
  });
});
