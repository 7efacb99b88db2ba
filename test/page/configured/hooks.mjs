// The hooks in real React, Vue and Svelte applications in Chromium, with the in-memory server.
// Runs come from the real one.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { compile } from "../../../client/node_modules/svelte/src/compiler/index.js";
import { build } from "../../../client/node_modules/vite/dist/node/index.js";
import { Server } from "../../node/client/statuswire.mjs";
import { startRun } from "../../node/worker.mjs";
import { launch, openPage, shows } from "../chromium.mjs";

const root = fileURLToPath(new URL("../../../client/", import.meta.url));

// Each application shows `describe` of its hooks, and has `use(options)` to change the options of its provider.
const sources = {
  "entry.js": `
    import { createClient } from "./dist/mod.js";
    import { createTestServer } from "./dist/testing.js";
    import react from "./app-react.js";
    import vue from "./app-vue.js";
    import svelte from "./app-svelte.js";
    window.server = createTestServer();
    server.createConversation("demo", ["alice"]);
    window.createClient = createClient;
    window.clientOf = (user) => createClient(server.optionsFor(user));
    window.describe = (timeline, progress, { conversations }) =>
      timeline.state + " [" + timeline.statuses.map(({ text }) => text) + "] progress " + progress.state + " " + progress.reason?.kind +
      " feed [" + conversations.map(({ id, status }) => id + ":" + status?.text) + "]";
    window.describeRuns = ({ run, cancel }, { runs, reason }) => ((window.cancel = cancel), reason?.message ?? run?.state + " " + run?.parts.answer + " [" + runs.map(({ id }) => id) + "]");
    window.start = (name, options = { client: clientOf("alice") }) => ({ react, vue, svelte })[name](document.body.appendChild(document.createElement("main")), options);`,
  "app-react.js": `
    import { Activity, createElement as h, StrictMode } from "react";
    import { createRoot } from "react-dom/client";
    import { StatuswireProvider, useConversations, useProgressState, useStatuses } from "./dist/react.js";
    import { useRun, useRuns } from "./dist/react/runs.js";
    function Runs() {
      const list = useRuns("demo", { limit: 5 });
      return h("output", null, describeRuns(useRun("demo", list.runs[0]?.id), list));
    }
    function View() {
      const [timeline, progress] = [useStatuses("demo"), useProgressState("demo")];
      window.retry = timeline.retry;
      return h("p", null, describe(timeline, progress, useConversations()));
    }
    export default (target, first) => {
      const root = createRoot(target);
      window.use = (options = first, mode = "visible") => root.render(h(StrictMode, null, h(StatuswireProvider, options, h(Activity, { mode }, h(View), h(Runs)))));
      window.subscriptions = async () => (await first.client.subscriptions()).subscriptions.filter(({ subject }) => subject.startsWith("status")).length;
      use();
    };`,
  "app-vue.js": `
    import { createApp, h, reactive } from "vue";
    import { createStatuswire, useConversations, useProgressState, useStatuses } from "./dist/vue.js";
    import { useRun, useRuns } from "./dist/vue/runs.js";
    export default (target, first) => {
      const options = reactive(first);
      window.use = (next) => void Object.assign(options, next);
      const setup = () => {
        const [timeline, progress] = [useStatuses("demo"), useProgressState("demo")];
        window.retry = () => timeline.value.retry();
        const feed = useConversations();
        const list = useRuns("demo");
        const run = useRun("demo", () => list.value.runs[0]?.id);
        return () => [h("p", describe(timeline.value, progress.value, feed.value)), h("output", describeRuns(run.value, list.value))];
      };
      createApp({ setup }).use(createStatuswire(options)).mount(target);
    };`,
  "app-svelte.js": `
    import { mount } from "svelte";
    import View from "./view.js";
    export default (target, first) => void mount(View, { target, props: { first } });`,
  "view.js": compile(`
    <script>
      import { writable } from "svelte/store";
      import { setStatuswire, useConversations, useProgressState, useStatuses } from "./dist/svelte.js";
      import { useRun, useRuns } from "./dist/svelte/runs.js";
      export let first;
      const options = writable(first);
      window.use = (next) => options.set(next);
      setStatuswire(options);
      const timeline = useStatuses("demo");
      const progress = useProgressState("demo");
      const feed = useConversations();
      const list = useRuns("demo");
      const run = useRun("demo", "r");
      window.retry = () => $timeline.retry();
    </script>
    <p>{describe($timeline, $progress, $feed)}</p>
    <output>{describeRuns($run, $list)}</output>`, {}).js.code,
};

let browser;
let bundle;
before(async () => {
  const nameOf = (id) => id.split("/").at(-1);
  const plugin = {
    name: "sources",
    enforce: "pre",
    resolveId: (id) => (Object.hasOwn(sources, nameOf(id)) && [`./${nameOf(id)}`, root + nameOf(id)].includes(id) ? root + nameOf(id) : undefined),
    load: (id) => (id === root + nameOf(id) ? sources[nameOf(id)] : undefined),
  };
  const { output } = await build({ root, configFile: false, logLevel: "error", plugins: [plugin], build: { write: false, minify: false, rollupOptions: { input: `${root}entry.js` } } });
  bundle = output[0].code;
  browser = await launch();
});
after(() => browser?.close());

async function open(t, framework, url = "about:blank", start = (name) => window.start(name)) {
  const page = await openPage(t, browser, { url });
  await page.addScriptTag({ type: "module", content: bundle });
  await page.waitForFunction(() => window.start !== undefined);
  const publish = (...texts) => page.evaluate((all) => all.forEach((text) => server.publish("demo", "tool", text)), texts);
  await publish("a", "b");
  await page.evaluate(start, framework);
  const line = page.locator("p");
  await shows(line, /^live \[a,b\] progress live .* feed \[demo:b\]/);
  return { page, publish, line };
}

for (const framework of ["react", "vue", "svelte"]) {
  test(`${framework} shows lost access, retries, drops the previous user's statuses with the client, and follows a run`, async (t) => {
    const real = await Server.start(t);
    const { page, publish, line } = await open(t, framework, `${real.http}/readyz`); // an empty page of its origin
    await page.evaluate(() => server.removeMember("demo", "alice"));
    await shows(line, /^ended \[\] progress ended access_ended feed \[\]/);
    await publish("c");
    await page.evaluate(() => (server.addMember("demo", "alice"), retry()));
    await shows(line, /^live \[a,b,c\].* feed \[demo:c\]/);

    await page.evaluate(() => use({ client: clientOf("bob") }));
    await shows(line, /^waiting \[\] progress waiting not_theirs feed \[\]/);
    await publish("d");
    assert.match(await line.textContent(), /\[\]/);
    await page.evaluate(() => server.addMember("demo", "bob"));
    await shows(line, /^live \[a,b,c,d\] progress live .* feed \[demo:d\]/);

    await shows(page.locator("output"), /startServer/);
    await real.putConversation("demo", "alice");
    await page.evaluate((options) => use({ client: createClient(options) }), { servers: real.ws, token: await real.sign("alice", 3_600) });
    const worker = await startRun(await real.service(), "demo", "r");
    await worker.append("answer", "Hello");
    await shows(page.locator("output"), /^running Hello \[r\]$/);
    await page.evaluate(() => cancel());
    await worker.append("answer", " world");
    await worker.end((await worker.get()).cancel_requested ? "cancelled" : "completed");
    await shows(page.locator("output"), /^cancelled Hello world \[r\]$/);
  });
}

/** Runs in the page. `show(token)` gives the provider a token, and `sockets` counts its connections. */
function startWithToken(name) {
  const { WebSocket: Socket, ...options } = server.optionsFor("alice");
  window.sockets = 0;
  options.WebSocket = new Proxy(Socket, { construct: (target) => (window.sockets++, new target()) });
  window.jwt = (sub, more) => `e30.${btoa(JSON.stringify({ sub, jti: Math.random(), ...more }))}.x`;
  window.show = (token) => use({ ...options, token });
  window.session = { user: "alice", asked: 0 };
  window.getToken = async () => {
    session.asked++;
    if (session.user === undefined) throw new Error("the route is down");
    return session.user && jwt(session.user, session.claims);
  };
  start(name, { ...options, token: getToken });
}

const [ofAlice, ofBob] = [/^live \[a,b\] .* feed \[demo:b\]/, /^waiting \[\] progress waiting not_theirs feed \[\]/];

for (const framework of ["react", "vue", "svelte"]) {
  test(`${framework} starts over when its token function gives another user, and only then`, async (t) => {
    const { page, line } = await open(t, framework, undefined, startWithToken);
    const redraw = async (change) => {
      const asked = await page.evaluate((fields) => (Object.assign(session, fields), show(() => getToken()), session.asked), change);
      await page.waitForFunction((count) => session.asked > count, asked);
    };
    for (const change of [{}, {}, { claims: { role: "admin" } }]) {
      await redraw(change);
      await shows(line, ofAlice);
    }
    // Only in React can a render make a function. The others take the first replacement for a change of user.
    assert.equal(await page.evaluate(() => sockets), framework === "react" ? 1 : 2);

    const asked = await page.evaluate(() => ((session.user = undefined), dispatchEvent(new Event("focus")), session.asked));
    await page.waitForFunction((count) => session.asked > count + 1, asked);
    assert.match(await line.textContent(), ofAlice); // an outage of the same function
    await page.evaluate(() => (session.user = "bob")); // the check that has failed is repeated
    await shows(line, ofBob);
    await page.evaluate(() => ((session.user = "alice"), dispatchEvent(new Event("focus"))));
    await shows(line, ofAlice);
    await redraw({ user: null });
    await shows(line, /^ended \[\] progress ended logged_out feed \[\]/);
    await redraw({ user: "alice" });
    await shows(line, ofAlice);
  });

  test(`${framework} drops the previous user's statuses when a new token function fails`, async (t) => {
    const { page, line } = await open(t, framework, undefined, startWithToken);
    await page.evaluate(() => ((session.user = undefined), show(() => getToken())));
    await shows(line, /^\D+ \[\] .* feed \[\]/);
    await page.evaluate(() => (session.user = "alice"));
    await shows(line, ofAlice);
  });

  test(`${framework} shows nothing while the successor of a kept token function is pending`, async (t) => {
    const { page, line } = await open(t, framework, undefined, startWithToken);
    const shown = await page.evaluate(async () => {
      const drawn = async () => void (await new Promise(requestAnimationFrame), await new Promise(requestAnimationFrame));
      show(getToken);
      await drawn();
      window.reply = Promise.withResolvers();
      const asked = Promise.withResolvers();
      show(() => (asked.resolve(), reply.promise));
      await asked.promise;
      await drawn();
      return document.querySelector("p").textContent;
    });
    assert.match(shown, /^\D+ \[\] .* feed \[\]/);
    await page.evaluate(() => reply.resolve(jwt("bob")));
    await shows(line, ofBob);
  });

  test(`${framework} keeps its connection for a renewed token string, and not for another user's`, async (t) => {
    const { page, publish, line } = await open(t, framework, undefined, startWithToken);
    await page.evaluate(() => show(jwt("alice")));
    await page.waitForFunction(() => sockets === 2);
    // Other claims may give other access, so the hooks start over.
    for (const [text, claims, connections] of [["c", {}, 2], ["d", { role: "admin" }, 3]]) {
      await shows(line, /^live /);
      await page.evaluate((more) => show(jwt("alice", more)), claims);
      await publish(text);
      await shows(line, new RegExp(`^live \\[a,b,.*${text}\\]`));
      assert.equal(await page.evaluate(() => sockets), connections);
    }
    await page.evaluate(() => show(jwt("bob")));
    await shows(line, ofBob);
  });
}

test("react shows what was published while an Activity was hidden", async (t) => {
  const { page, publish, line } = await open(t, "react");
  await page.evaluate(async () => {
    use(undefined, "hidden");
    while ((await subscriptions()) > 0) await new Promise((resolve) => setTimeout(resolve, 100));
  });
  await publish("c", "d", "e");
  await page.evaluate(() => use());
  await shows(line, /^live \[a,b,c,d,e\]/);
});
