// Firefox and WebKit: the example application, the run element, an explicit Stop, and going back to a page with a shared socket.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { createPublisher, streamChat } from "../../../client/dist/server.js";
import { build, preview } from "../../../client/node_modules/vite/dist/node/index.js";
import { newProject } from "../../node/client/peers.mjs";
import { freePort } from "../../node/client/port.mjs";
import { Server } from "../../node/client/statuswire.mjs";
import { MAY_HANG, until } from "../../node/until.mjs";
import { Application, buildPage, eventually } from "../assistant.mjs";
import { loaderOf, startHost } from "../host.mjs";
import { engines, openBrowser } from "../webdriver.mjs";

const slow = { timeout: 3 * MAY_HANG.timeout };

before(buildPage, slow);

/** A server with the conversation "c", and a page that is built for old browsers. Its script starts with `servers` and `token`. */
async function site(t, script) {
  const port = await freePort();
  const [server, { folder, remove }] = await Promise.all([Server.start(t, `allowed_origins: ["http://127.0.0.1:${port}"]`), newProject(7)]);
  t.after(remove);
  await server.run("conversation", "create", "c", "--owner", "alice");
  await writeFile(join(folder, "page.js"), `const [servers, token] = ${JSON.stringify([server.ws, await server.sign("alice", 3_600)])};\n${script}`);
  await writeFile(join(folder, "index.html"), '<p></p><script type="module" src="./page.js"></script>');
  await build({ root: folder, logLevel: "error", build: { target: "es2016" } });
  await writeFile(join(folder, "dist", "away.html"), "<p>away</p>");
  const served = await preview({ root: folder, logLevel: "error", preview: { host: "127.0.0.1", port } });
  t.after(() => void served.close());
  return { server, url: `http://127.0.0.1:${port}/`, publisher: createPublisher({ url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") }) };
}

const wrappedChat = `
  import { Chat } from "@ai-sdk/react";
  import { createClient } from "@statuswire/client";
  import { chatTransport } from "@statuswire/client/ai";
  const client = createClient({ servers, token });
  window.ask = () => {
    window.runId = undefined;
    const transport = (window.transport = chatTransport({ client, send: async ({ runId }) => (window.runId = runId) }));
    window.chat = new Chat({ id: "c", transport: { ...transport, sendMessages: async (request) => await transport.sendMessages(request) } });
    window.chat.sendMessage({ text: "Hello" });
  };`;

const sharedList = `
  import { createClient } from "@statuswire/client";
  import { sharedWebSocket } from "@statuswire/client/shared";
  addEventListener("pageshow", ({ persisted }) => (window.wasCached = persisted));
  const line = document.querySelector("p");
  // No timeout or ping replaces a connection that is dead.
  const client = createClient({ servers, token, WebSocket: sharedWebSocket({ patienceMillis: 600_000 }), pingIntervalMillis: 600_000 });
  client.conversation("c").subscribe({ persist: true, onStatus: ({ text }) => line.append(text) }).then(() => (document.body.id = "subscribed"));`;

for (const engine of engines) {
  describe(engine, () => {
    test("the assistant answers, survives a reload, stops, and refunds once for two windows", slow, async (t) => {
      const [application, browser] = [await Application.start(t, "start.js", await freePort()), await openBrowser(t, engine)];
      const first = await browser.open(application.url);
      await first.press("Sign in as alice");
      await first.shows("[data-online=true]", /alice/);
      await first.press("New case");
      await first.press("Where is order 1042?");
      await first.shows("[aria-busy=false] .assistant", /lamp inside was cracked\.$/);

      await first.type("Message", "Audit order 7\uE007");
      await first.shows(".assistant", /Check 2 of 40/);
      await first.reload();
      await first.shows("[aria-busy=true] .assistant", /Check 1 of 40/);
      await first.press("Stop");
      await first.shows("[aria-busy=false] .assistant", /Check 1 of 40/);

      const [url, id] = await first.evaluate(() => [location.href, location.hash.slice(1)]);
      const second = await browser.open(url);
      await first.type("Message", "Refund order 7\uE007");
      await second.shows("nav .badge", /^Needs approval$/);
      await second.press("Approve");
      for (const tab of [first, second]) await tab.shows("[aria-busy=false] .assistant", /RefundedDone\..*working days\.$/);
      assert.equal(await first.text(".messages li"), await second.text(".messages li"));
      assert.equal((await application.refunds()).length, 1);

      const { http } = JSON.parse(await readFile(join(application.data, "endpoints.json"), "utf8"));
      const stored = createPublisher({ url: http, token: await readFile(join(application.data, "keys", "service.token"), "utf8") });
      assert.deepEqual((await stored.listRuns(id, { exclusive: "chat" })).runs.map(({ state }) => state), ["completed", "completed", "cancelled", "completed"]);
      const saved = () => first.evaluate((path) => fetch(path).then((response) => response.text()), `/api/cases/${id}`);
      await eventually(async () => /Check 2 of 40.*working days/.test(await saved()));
    });

    test("an explicit cancel stops the model behind a wrapper in an es2016 build", slow, async (t) => {
      const [{ url, publisher }, browser] = [await site(t, wrappedChat), await openBrowser(t, engine)];
      const tab = await browser.open(url);
      const ask = async () => {
        await tab.evaluate(() => void window.ask());
        await eventually(() => tab.evaluate(() => window.runId));
        let signal;
        const start = (controller) => [{ type: "start" }, { type: "text-start", id: "0" }].forEach((chunk) => controller.enqueue(chunk));
        const turn = await streamChat(publisher, { chatId: "c", runId: await tab.evaluate(() => window.runId) }, (run) => ((signal = run.signal), new ReadableStream({ start })));
        await eventually(() => tab.evaluate(() => window.chat.status === "streaming"));
        return { ...turn, signal };
      };
      const { id, finished, signal } = await ask();
      await tab.evaluate(() => Promise.all([window.chat.stop(), window.transport.cancel("c")]));
      await finished;
      assert.deepEqual([signal.aborted, (await publisher.getRun("c", id)).state], [true, "cancelled"]);
    });

    test("a page with a shared socket works after Back, and other tabs while it is away", slow, async (t) => {
      const [{ url, server, publisher }, browser] = [await site(t, sharedList), await openBrowser(t, engine)];
      const publish = (text) => publisher.publish("c", { category: "engine", text });
      const open = async () => {
        const tab = await browser.open(url);
        await eventually(() => tab.evaluate(() => document.body.id === "subscribed"));
        return tab;
      };
      let count = 0;
      /** A page that is loaded again resumes from its position, with an empty list. */
      const reaches = async (tabs) => {
        await publish(`${++count},`);
        for (const tab of tabs) await tab.shows("p", new RegExp(`${count},$`));
      };
      const leaveAndReturn = async (tab, others) => {
        await tab.evaluate(() => location.assign("/away.html"));
        await tab.shows("p", /^away$/);
        await reaches(others);
        await tab.evaluate(() => history.back());
        await tab.shows("p", new RegExp(`${count},$`));
        await reaches([tab, ...others]);
        if (engine === "WebKit") assert.equal(await tab.evaluate(() => window.wasCached), true, "the page came from the back/forward cache");
        await eventually(async () => (await server.run("session", "list", "--json", "--user", "alice")).split("\n").filter(Boolean).length === 1);
      };
      const first = await open();
      await reaches([first]);
      await leaveAndReturn(first, []);
      const second = await open();
      await reaches([first, second]);
      await leaveAndReturn(second, [first]);
      await leaveAndReturn(first, [second]); // it has the connection
      if (engine === "WebKit") assert.equal(await first.text("p"), "1,2,3,4,5,6,7,8,");
    });
  });
}

for (const engine of engines) {
  test(`the manual's script tag does not delay the page, and tries again in ${engine}`, slow, async (t) => {
    const host = await startHost();
    t.after(() => host.close());
    let reply;
    const hanging = new Promise((resolve) => (reply = resolve));
    let requests = 0;
    host.routes.set("/statuswire.js", () => (requests++ === 0 ? hanging : [307, "", { Location: `${host.server.http}/statuswire.js` }]));
    host.routes.set("/", [200, `<!doctype html><script>${await loaderOf(host.origin)}</script><link rel="stylesheet" href="/style.css">`, { "Content-Type": "text/html" }]);
    const tab = await (await openBrowser(t, engine)).open(host.origin);
    await until(() => tab.evaluate(() => document.readyState === "complete"), "the page to load");
    reply([503, ""]);
    await until(() => tab.evaluate(() => Boolean(customElements.get("statuswire-run"))), "the element");
  });

  test(`the run element shows a log and takes an answer in ${engine}`, slow, async (t) => {
    const host = await startHost();
    t.after(() => host.close());
    const { tag, start } = await host.team();
    const worker = await start("r");
    await start("step", { parent: "r" });
    await worker.append("log", "10%\r\u001b[32mdone");
    await worker.ask("q", "Go?", ["Go"]);
    const tab = await (await openBrowser(t, engine)).open(host.page(tag()));
    const read = () => tab.evaluate(() => [".step .title", ".log span span", "button.primary"].map((selector) => {
      const found = document.querySelector("statuswire-run").shadowRoot?.querySelector(selector);
      return found && `${found.textContent} ${getComputedStyle(found).color}`;
    }));
    await until(async () => (await read()).every(Boolean), "the run");
    assert.deepEqual(await read(), ["step rgb(23, 32, 43)", "done rgb(128, 221, 128)", "Go rgb(255, 255, 255)"]);
    await until(() => tab.evaluate(() => {
      const ready = document.querySelector("statuswire-run").shadowRoot.querySelector('.primary[aria-disabled="false"]:not([data-moved])');
      ready?.click();
      return ready !== null;
    }), "the button to take clicks");
    await until(async () => (await worker.get()).questions.q.answer?.value === "Go", "the answer");
  });
}
