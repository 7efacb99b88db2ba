// The package as npm would publish it: packed, installed into an empty project,
// type-checked in both ways that applications resolve modules, bundled by Vite,
// and run in Chromium while its tab sleeps and its network goes away.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createServer } from "node:http";
import { mkdtempSync, rmSync } from "node:fs";
import { mkdir, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { extname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { streamAgUi } from "../../../client/dist/ag-ui/server.js";
import { createPublisher } from "../../../client/dist/server.js";
import { inJest } from "./application.mjs";
import { Chromium } from "./chromium.mjs";
import { freePort } from "./port.mjs";
import { Proxy } from "./proxy.mjs";
import { Server } from "./statuswire.mjs";
import { MAY_HANG, sleep, until } from "../until.mjs";

const client = fileURLToPath(new URL("../../../client", import.meta.url));
const run = (command, args, cwd) => promisify(execFile)(command, args, { cwd, maxBuffer: 1 << 24 });

/** What the package's README says to put into an application: the first snippet that imports this package. */
async function readmeSnippet() {
  const snippets = (await readFile(join(client, "README.md"), "utf8")).matchAll(/```[jt]s\n(import [\s\S]*?)```/g);
  const [, snippet] = [...snippets].find(([, text]) => text.includes("@statuswire/client")) ?? [];
  assert.ok(snippet, "the README has no snippet");
  return snippet;
}

/** The oldest compiler, and the last one before iterators had three parameters. */
const compilers = ["typescript-5.0@npm:typescript@5.0.4", "typescript-5.5@npm:typescript@5.5.4"];

const tsconfig = (options) => ({
  compilerOptions: { target: "es2022", lib: ["es2022", "dom", "dom.iterable"], types: [], strict: true, noEmit: true, ...options },
  include: ["src"],
});

/** All that the package offers, used as an application would. */
const everything = `
import {
  AccessError, type Client, type ClientEvent, connect, createClient, LimitError, type Place, type Presence, type Status,
  StatuswireError, type Subscription, type Truncation,
} from "@statuswire/client";
import { createDevtools } from "@statuswire/client/devtools";
import { httpFallback } from "@statuswire/client/http";
import { type Run, runsOf } from "@statuswire/client/runs";
import { sharedWebSocket } from "@statuswire/client/shared";
import { createTestServer, type TestServer } from "@statuswire/client/testing";
import { type RunningServer, startServer } from "@statuswire/client/testing/node";

export async function use(): Promise<void> {
  const client: Client = await connect({
    servers: ["wss://a.example", "wss://b.example"],
    token: () => "token",
    onEvent: (event: ClientEvent) => { if (event.type === "disconnected") console.log(event.error.kind); },
    signal: AbortSignal.timeout(1_000),
  });
  const conversation = client.conversation("c1");
  const subscription: Subscription = await conversation.subscribe(["engine"], {
    snapshot: true,
    onTruncated: ({ firstSequence, reason }: Truncation) => console.log(firstSequence, reason),
  });
  const place: Place = subscription.place;
  try {
    for await (const status of subscription) {
      const { text, timestamp, metadata }: Status = status;
      console.log(text, timestamp.getTime(), metadata.step);
      // @ts-expect-error a status cannot be changed
      status.text = "";
    }
  } catch (error) {
    if (error instanceof LimitError) console.log(error.limit, error.retryAfterMillis);
    else if (error instanceof AccessError) console.log(error.kind === "access_ended");
    else if (!(error instanceof StatuswireError)) throw error;
  }
  await conversation.subscribe({ from: place, onStatus: (status) => console.log(status.sequence) });
  const presence: Presence = await conversation.presence();
  for await (const { members, joined } of presence) console.log(members.length, joined[0]?.user);
  for await (const status of conversation.history({ after: place, minPriority: "high" })) console.log(status.id);
  // @ts-expect-error there is no such priority
  conversation.history({ minPriority: "loud" });
  console.log((await client.subscriptions()).limits.categories?.left, (await conversation.join()).categories);
  await client[Symbol.asyncDispose]();
  const own: Client = createClient({ servers: "wss://a.example", token: async () => null, WebSocket: sharedWebSocket({ WebSocket: httpFallback() }) });
  if (own.state === "refused") console.log(own.reason?.message);
  await own.connected;
  const run: Run | undefined = runsOf(own, "c1").follow("r", { onText: (part, text) => console.log(part, text) }).current.run;
  console.log(run?.parts.answer, runsOf(own, "c1").watch({ states: ["waiting"] }).current.runs[0]?.title);
  createDevtools().show(own)();
  const server: TestServer = createTestServer();
  createClient({ ...server.optionsFor("alice"), token: async () => "alice" });
  // @ts-expect-error there is no such priority
  server.publish("demo", "tool", "text", { priority: "loud" });
  const real: RunningServer = await startServer({ config: "" });
  createClient(await real.optionsFor("alice"));
  await real.publisher.job("demo", 1, async () => (await real.waitFor("demo", 1, ({ parts }) => parts.answer)).state);
}
`;

/** The hooks, with metadata of the application's own type. */
const hooks = `
import { type ReactElement } from "react";
import { computed } from "vue";
import { StatuswireProvider, type Timeline, useHistory, useLatest, usePresence, useProgress, useStatuses } from "@statuswire/client/react";
import { useRun, useRuns } from "@statuswire/client/react/runs";
import * as svelteRuns from "@statuswire/client/svelte/runs";
import * as vueRuns from "@statuswire/client/vue/runs";
import * as svelte from "@statuswire/client/svelte";
import * as vue from "@statuswire/client/vue";

interface Step { readonly step: number }

export function List({ only }: { only?: string[] }): ReactElement {
  const { statuses, unseen }: Timeline<Step> = useStatuses<Step>("demo", { categories: only, paused: true });
  const sum: number = statuses.reduce((all, { metadata }) => all + metadata.step, unseen);
  // @ts-expect-error there is no such metadata
  useLatest<Step>("demo").latest.tool?.metadata.steps;
  // @ts-expect-error it may be that nothing says it
  useProgress("demo").step;
  const { more, hasMore } = useHistory("demo", { since: new Date(), minPriority: "high" });
  return <button disabled={!hasMore} onClick={more}>{sum} {usePresence("demo").members[0]?.user}</button>;
}
export const App = () => <StatuswireProvider servers="wss://a.example" token={async () => null}><List /></StatuswireProvider>;
// @ts-expect-error there is no such option
export const Wrong = () => <StatuswireProvider server="wss://a.example" />;

export const Answer = () => <p>{useRun("demo", useRuns("demo").runs[0]?.id).run?.parts.answer}</p>;
export const runsElsewhere = () => [vueRuns.useRun("demo", () => "r").value.run?.state, svelteRuns.useRuns("demo").subscribe(({ runs }) => console.log(runs))];
export const inVue = () => computed(() => vue.useStatuses<Step>("demo", () => ({ limit: 10 })).value.statuses[0]?.metadata.step);
export const inSvelte = () => svelte.useStatuses<Step>("demo").subscribe(({ statuses }) => console.log(statuses[0]?.metadata.step));
`;

/** An AG-UI agent in a page, and its back end. */
const agUi = `
import { type AbstractAgent, HttpAgent } from "@ag-ui/client";
import type { Client } from "@statuswire/client";
import { type AgUiRequest, StatuswireAgent } from "@statuswire/client/ag-ui";
import { streamAgUi } from "@statuswire/client/ag-ui/server";
import type { Publisher } from "@statuswire/client/server";

export function open(client: Client, publisher: Publisher): AbstractAgent {
  const send = (request: AgUiRequest) => streamAgUi(publisher, request, () => new HttpAgent({ url: "/agent" }).run(request.input));
  return new StatuswireAgent({ client, threadId: "t", send }).clone();
}
// @ts-expect-error it needs a conversation
export const wrong = (client: Client) => new StatuswireAgent({ client, send: async () => {} });
`;

describe("the package in an application", { concurrency: false }, () => {
  let project;
  before(async () => {
    project = mkdtempSync(join(tmpdir(), "statuswire-app-"));
    const packed = JSON.parse((await run("npm", ["pack", "--json", "--ignore-scripts", "--pack-destination", project], client)).stdout);
    await writeFile(join(project, "package.json"), JSON.stringify({ name: "app", private: true, type: "module" }));
    const files = packed[0].files.map(({ path }) => path);
    assert.ok(["README.md", "LICENSE", "package.json", "dist/mod.js", "dist/mod.d.ts"].every((path) => files.includes(path)), `${files}`);
    assert.ok(files.every((path) => /^(dist\/|README|LICENSE|package\.json)/.test(path)), `${files}`);
    await run("npm", ["install", "--no-audit", "--no-fund", "--prefer-offline", join(project, packed[0].filename), ...compilers], project);
    await mkdir(join(project, "src"));
    for (const framework of ["react", "@types/react", "svelte", "vue"]) {
      await mkdir(join(project, "node_modules", framework, ".."), { recursive: true });
      await symlink(join(client, "node_modules", framework), join(project, "node_modules", framework));
    }
  });
  after(() => rmSync(project, { recursive: true, force: true }));

  const node16 = { module: "node16", moduleResolution: "node16" };
  const bundler = { module: "esnext", moduleResolution: "bundler" };
  for (const [name, folder, options] of [
    ["5.0", () => join(project, "node_modules", "typescript-5.0"), node16],
    ["5.5", () => join(project, "node_modules", "typescript-5.5"), bundler],
    ["of today", () => join(client, "node_modules", "typescript"), node16],
    ["of today", () => join(client, "node_modules", "typescript"), bundler],
  ]) {
    test(`it type-checks with TypeScript ${name} and moduleResolution ${options.moduleResolution}`, async () => {
      await writeFile(join(project, "src", "main.ts"), `${await readmeSnippet()}export {};\n`);
      await writeFile(join(project, "src", "everything.ts"), everything);
      await writeFile(join(project, "src", "old.cts"), 'import { createClient } from "@statuswire/client";\nexport const { state } = createClient({ servers: "wss://a.example" });\n');
      await writeFile(join(project, "tsconfig.json"), JSON.stringify(tsconfig(options)));
      await run("node", [join(folder(), "bin", "tsc"), "-p", project], project).catch((error) => {
        assert.fail(error.stdout || error.message);
      });
    });
  }

  for (const [name, folder] of [
    ["5.0", () => join(project, "node_modules", "typescript-5.0")],
    ["5.5", () => join(project, "node_modules", "typescript-5.5")],
    ["of today", () => join(client, "node_modules", "typescript")],
  ]) {
    test(`its hooks type-check with TypeScript ${name}`, async () => {
      const app = join(project, "hooks");
      await mkdir(join(app, "src"), { recursive: true });
      await writeFile(join(app, "src", "hooks.tsx"), hooks);
      await writeFile(join(app, "tsconfig.json"), JSON.stringify(tsconfig({ ...bundler, jsx: "react-jsx", skipLibCheck: true })));
      await run("node", [join(folder(), "bin", "tsc"), "-p", app], project).catch((error) => {
        assert.fail(error.stdout || error.message);
      });
    });
  }

  test("Node imports it and requires it, as Jest does, and nothing runs by that", async () => {
    const code = (how) => `${how}.then((m) => console.log(typeof m.createClient, typeof m.connect, process.getActiveResourcesInfo().filter((one) => /^(Timeout|Immediate|TCP)/.test(one)).length))`;
    for (const how of ['import("@statuswire/client")', 'Promise.resolve(require("@statuswire/client"))']) {
      assert.equal((await run("node", ["--input-type=commonjs", "-e", code(how)], project)).stdout, "function function 0\n", how);
    }
    for (const how of ["import", "require"]) {
      const names = `Promise.all(["react", "vue"].map((name) => ${how}("@statuswire/client/" + name))).then((all) => console.log(all.map((one) => typeof one.useStatuses).join()))`;
      assert.equal((await run("node", ["--input-type=commonjs", "-e", names], project)).stdout, "function,function\n", how);
      const runs = `Promise.all(["runs", "react/runs", "vue/runs"].map((name) => ${how}("@statuswire/client/" + name))).then((all) => console.log(all.map((one) => typeof (one.useRun ?? one.runsOf)).join()))`;
      assert.equal((await run("node", ["--input-type=commonjs", "-e", runs], project)).stdout, "function,function,function\n", how);
    }
  });

  test("AG-UI's back end needs no peer, and its agent and runner work once theirs are installed", async (t) => {
    const typesOf = async (how, names) => {
      const code = `Promise.all(${JSON.stringify(names)}.map(async ([entry, name]) => typeof (await ${how}("@statuswire/client/" + entry))[name])).then((all) => console.log(all.join()))`;
      return (await run("node", ["--input-type=commonjs", "-e", code], project)).stdout;
    };
    const needingPeers = [["ag-ui", "StatuswireAgent"], ["ag-ui/copilotkit", "StatuswireRunner"]];
    const app = join(project, "ag-ui");
    const typeCheck = async (source, options) => {
      await mkdir(join(app, "src"), { recursive: true });
      await writeFile(join(app, "src", "main.ts"), source);
      await writeFile(join(app, "tsconfig.json"), JSON.stringify(tsconfig({ ...bundler, ...options })));
      await run("node", [join(client, "node_modules", "typescript", "bin", "tsc"), "-p", app], project).catch((error) => assert.fail(error.stdout || error.message));
    };
    for (const how of ["import", "require"]) assert.equal(await typesOf(how, [["ag-ui/server", "streamAgUi"]]), "function\n", how);
    await assert.rejects(typesOf("import", needingPeers), /Cannot find package '(@ag-ui\/client|rxjs)'/);
    await typeCheck('export { streamAgUi } from "@statuswire/client/ag-ui/server";', {});

    for (const peer of ["@ag-ui", "rxjs"]) {
      await symlink(join(client, "node_modules", peer), join(project, "node_modules", peer));
      t.after(() => rmSync(join(project, "node_modules", peer)));
    }
    for (const how of ["import", "require"]) assert.equal(await typesOf(how, needingPeers), "function,function\n", how);
    await typeCheck(agUi, { skipLibCheck: true });
  });

  test("Jest runs an application's tests with it, as it comes", async () => {
    const app = join(project, "jest");
    await mkdir(app);
    await writeFile(join(app, "package.json"), "{}");
    await writeFile(join(app, "app.test.js"), inJest);
    const jest = join(client, "..", "test", "node", "node_modules", "jest", "bin", "jest.js");
    await run("node", [jest, "--rootDir", app, "--cacheDirectory", join(app, "cache"), "--runInBand"], app).catch((error) => {
      assert.fail(error.stderr || error.message);
    });
  });

  test("Next.js imports it on a server, and has the hooks in the browser alone", async () => {
    // Components of a server get a React without hooks, by this condition.
    const code = 'import("@statuswire/client").then(({ createClient }) => console.log(typeof createClient))';
    assert.equal((await run("node", ["--conditions=react-server", "--input-type=module", "-e", code], project)).stdout, "function\n");
    for (const path of ["react.js", "cjs/react.js", "react/runs.js", "cjs/react/runs.js"]) {
      const text = await readFile(join(project, "node_modules", "@statuswire", "client", "dist", path), "utf8");
      assert.match(text, /^("use strict";\n)?"use client";\n/, path);
    }
  });

  describe("in Chromium", () => {
    let chromium;
    before(async () => {
      chromium = await Chromium.launch();
    });
    after(() => chromium?.close());

    /** Bundles an application of this source and opens it in a tab. */
    async function openApp(t, source, endpoints) {
      const folder = join(project, `app-${Math.random().toString(36).slice(2)}`);
      await mkdir(folder);
      await writeFile(join(folder, "main.ts"), source);
      await writeFile(join(folder, "index.html"), `<!doctype html><title>app</title><script>${noteErrors}</script><script type="module" src="./main.ts"></script>`);
      const { build } = await import(join(client, "node_modules", "vite", "dist", "node", "index.js"));
      await build({ root: folder, configFile: false, logLevel: "error", build: { target: "es2022" } });
      return chromium.open(t, await serve(t, join(folder, "dist"), endpoints));
    }

    test("an AG-UI agent restores a thread, and its page has no code of a back end", MAY_HANG, async (t) => {
      const origin = await freePort();
      const server = await Server.start(t, `allowed_origins: ["http://127.0.0.1:${origin}"]\n`);
      const { user, token } = await server.newUser();
      const threadId = await server.newConversation(user);
      for (const peer of ["@ag-ui", "rxjs"]) {
        await symlink(join(client, "node_modules", peer), join(project, "node_modules", peer));
        t.after(() => rmSync(join(project, "node_modules", peer)));
      }
      const source = `
        import { createClient } from "@statuswire/client";
        import { StatuswireAgent } from "@statuswire/client/ag-ui";
        const agent = new StatuswireAgent({ client: createClient(${JSON.stringify({ servers: server.ws, token })}), threadId: "${threadId}", send: async () => {} });
        agent.subscribe({ onMessagesChanged: ({ messages }) => console.log(messages.map(({ content }) => content).join("|")) });
        void agent.connectAgent();`;
      const tab = await openApp(t, source, { port: origin });
      const publisher = createPublisher({ url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") });
      const input = { threadId, runId: "r", messages: [{ id: "u", role: "user", content: "Hi" }] };
      await streamAgUi(publisher, { input }, async function* () {
        yield* [{ type: "TEXT_MESSAGE_CHUNK", messageId: "a", delta: "Hello" }, { type: "RUN_FINISHED" }];
      });
      await until(async () => (await tab.value("lines"))?.at(-1) === "Hi|Hello", async () => `the answer; there is ${await tab.value("lines")}`);
      assert.deepEqual(await tab.value("errors"), []);

      const reached = new Set([join(project, "node_modules", "@statuswire", "client", "dist", "ag-ui.js")]);
      for (const file of reached) for (const [, path] of (await readFile(file, "utf8")).matchAll(/ from "(\.[^"]+)"/g)) reached.add(join(file, "..", path));
      assert.ok(reached.size > 10);
      assert.deepEqual([...reached].filter((file) => /\/dist\/(ag-ui\/)?server\b/.test(file)), []);
    });

    test("what the README says works as pasted", MAY_HANG, async (t) => {
      const origin = await freePort();
      const server = await Server.start(t, `allowed_origins: ["http://127.0.0.1:${origin}"]\n`);
      const { user } = await server.newUser();
      await server.conversations.create("demo", user);
      const token = await server.sign(user, 3_600);
      const publish = await server.publisher();
      await publish("demo", "engine", "before");
      const source = (await readmeSnippet()).replace("wss://status.example.com", server.ws);
      let failures = 2; // of the application's own server, while it is restarted for instance
      const answerToken = (response) => (failures-- > 0 ? response.writeHead(502).end("<h1>Bad Gateway</h1>") : response.end(token));
      const tab = await openApp(t, source, { port: origin, "/api/statuswire-token": answerToken });
      const lines = () => tab.value("lines");
      await until(async () => (await lines())?.includes("engine before"), async () => `the snapshot; there is ${await lines()}`);
      await publish("demo", "tool", "live");
      await until(async () => (await lines())?.includes("tool live"), async () => `the live one; there is ${await lines()}`);
      assert.deepEqual(await tab.value("errors"), []);
    });

    test("the README's snippet continues after its token expires and the server restarts", MAY_HANG, async (t) => {
      const origin = await freePort();
      const server = await Server.start(t, `allowed_origins: ["http://127.0.0.1:${origin}"]\n`);
      const { user } = await server.newUser();
      await server.conversations.create("demo", user);
      const source = (await readmeSnippet()).replace("wss://status.example.com", server.ws);
      let asked = 0;
      const answerToken = async (response) => response.end(await server.sign(user, ++asked < 3 ? 4 : 600));
      const tab = await openApp(t, source, { port: origin, "/api/statuswire-token": answerToken });
      const logged = async (text) => until(async () => (await tab.value("lines"))?.includes(`engine ${text}`), text);
      let publish = await server.publisher();
      await publish("demo", "engine", "first");
      await logged("first");
      await until(() => asked >= 3, "the tokens to end");
      await server.kill();
      await sleep(3_000);
      await server.launch();
      publish = await server.publisher();
      await publish("demo", "engine", "second");
      await logged("second");
      assert.deepEqual(await tab.value("lines"), ["engine first", "engine second"]);
      assert.deepEqual(await tab.value("errors"), []);
    });

    test("a page of an origin that is not allowed is told so", MAY_HANG, async (t) => {
      const server = await Server.start(t);
      const { token } = await server.newUser();
      const source = `
        import { createClient } from "@statuswire/client";
        const client = createClient({ servers: ${JSON.stringify(server.ws)}, token: ${JSON.stringify(token)} });
        client.connected.catch(({ kind, message }) => console.log(client.state, kind, message));
      `;
      const tab = await openApp(t, source, { port: await freePort() });
      await until(async () => (await tab.value("lines"))?.length === 1, "the reason");
      assert.deepEqual(await tab.value("lines"), ["refused origin_not_allowed this origin is not allowed: add it to allowed_origins"]);
    });

    /** An application that follows a new conversation, behind a network that the test may cut. */
    async function openFollower(t) {
      const origin = await freePort();
      const server = await Server.start(t, `allowed_origins: ["http://127.0.0.1:${origin}"]\n`);
      const proxy = await Proxy.start(t, server.port);
      const { user, token } = await server.newUser();
      const c = await server.newConversation(user);
      const source = `
        import { connect } from "@statuswire/client";
        const told = { texts: [] as string[], events: [] as string[], lifecycle: [] as string[] };
        Object.assign(globalThis, { told });
        for (const type of ["freeze", "resume"]) document.addEventListener(type, () => told.lifecycle.push(type));
        for (const type of ["online", "offline"]) addEventListener(type, () => told.lifecycle.push(type));
        const client = await connect({
          servers: ${JSON.stringify(proxy.ws)},
          token: async () => (await fetch("/token")).text(),
          onEvent: (event) => told.events.push("error" in event ? \`\${event.type}: \${event.error?.kind}\` : event.type),
          reconnect: { firstMillis: 100, lastMillis: 1_000 },
        });
        const subscription = await client.conversation(${JSON.stringify(c)}).subscribe();
        told.events.push("subscribed");
        for await (const { text } of subscription) told.texts.push(text);
      `;
      const tab = await openApp(t, source, { port: origin, "/token": token });
      const publish = await server.publisher(2_000);
      const follower = {
        server,
        proxy,
        tab,
        published: 0,
        told: () => tab.value("told"),
        /** How often the application heard of this. */
        async heard(event) {
          return (await follower.told()).events.filter((one) => one.startsWith(event)).length;
        },
        /** Publishes so many more. */
        async publish(count) {
          for (const end = follower.published + count; follower.published < end; follower.published++) {
            const text = `${follower.published + 1}`;
            const once = () => publish(c, categories[follower.published % 2], text, { id: text });
            await until(() => once().then(() => true, () => false), "the server to take a status");
          }
        },
        /** What is promised whatever happened: everything is there, once, and in the order of its category. */
        async hasAll() {
          await until(async () => (await follower.told()).texts.length >= follower.published, async () => `all; there is ${JSON.stringify(await follower.told())}`);
          const { texts, events } = await follower.told();
          const expected = Array.from({ length: follower.published }, (_, i) => `${i + 1}`);
          for (const i of categories.keys()) {
            const ofOne = (text) => (Number(text) - 1) % 2 === i;
            assert.deepEqual(texts.filter(ofOne), expected.filter(ofOne), categories[i]);
          }
          assert.equal(texts.length, follower.published, `${texts}`);
          assert.equal(events.includes("truncated"), false);
          assert.deepEqual(await tab.value("errors"), []);
        },
      };
      await until(async () => (await follower.told())?.events.includes("subscribed"), "the subscription");
      await follower.publish(20);
      await follower.hasAll();
      return follower;
    }

    // What a browser does with the socket of a tab that sleeps is the browser's: some
    // versions leave it open, some end it, when it falls asleep or when it wakes up.
    // So the test brings both about by itself, and leaves it to the browser once.
    test("a tab that sleeps loses nothing and doubles nothing, whatever its browser does with the socket", MAY_HANG, async (t) => {
      const { tab, told, publish, hasAll } = await openFollower(t);
      for (let nights = 1; nights <= 2; nights++) {
        await tab.sleep(t);
        await publish(30);
        await tab.wake();
        await publish(5);
        await hasAll();
        assert.equal((await told()).lifecycle.join(), Array(nights).fill("freeze,resume").join());
      }
    });

    test("a tab that stands still with its socket open loses nothing and doubles nothing", MAY_HANG, async (t) => {
      const { tab, proxy, publish, hasAll } = await openFollower(t);
      const { connections } = proxy;
      await tab.standStill(t);
      await publish(30);
      assert.deepEqual([proxy.open, proxy.connections], [1, connections], "connections: the socket was to be kept");
      await tab.goOn();
      await publish(5);
      await hasAll();
    });

    test("a tab whose socket is cut while it stands still loses nothing and doubles nothing", MAY_HANG, async (t) => {
      const { tab, proxy, heard, publish, hasAll } = await openFollower(t);
      await tab.standStill(t);
      await publish(10); // into the socket, whose page does not read
      proxy.refuse(true);
      proxy.cut();
      await publish(30);
      proxy.refuse(false);
      assert.equal(proxy.open, 0);
      await tab.goOn();
      await publish(5);
      await hasAll();
      assert.equal(await heard("disconnected"), 1);
    });

    test("a tab whose socket is cut while it sleeps loses nothing and doubles nothing", MAY_HANG, async (t) => {
      const { tab, proxy, heard, publish, hasAll } = await openFollower(t);
      await tab.sleep(t);
      await publish(10);
      proxy.refuse(true);
      proxy.cut();
      await publish(30);
      proxy.refuse(false);
      await tab.wake();
      await publish(5);
      await hasAll();
      assert.ok((await heard("disconnected")) >= 1);
    });

    test("a tab that sleeps while the server is killed and comes back loses nothing and doubles nothing", MAY_HANG, async (t) => {
      const { tab, server, heard, publish, hasAll } = await openFollower(t);
      await tab.sleep(t);
      await publish(15);
      await server.kill();
      await server.launch();
      await publish(15);
      await tab.wake();
      await publish(5);
      await hasAll();
      assert.ok((await heard("disconnected")) >= 1);
    });

    test("a page notices a network that fell silent when it is shown again", MAY_HANG, async (t) => {
      const { tab, proxy, heard, publish, hasAll } = await openFollower(t);
      proxy.silence();
      await publish(5);
      await tab.hide(t);
      await tab.show();
      await hasAll();
      assert.ok((await heard("disconnected: no_answer")) >= 1);
    });

    // Some versions of Chromium leave open WebSockets alone when they are offline: they are cut too.
    test("a tab that was offline loses nothing and doubles nothing", MAY_HANG, async (t) => {
      const follower = await openFollower(t);
      const { tab, proxy, told, heard, publish, hasAll } = follower;
      await tab.setOffline(true);
      proxy.refuse(true);
      proxy.cut();
      await publish(40);
      await until(async () => (await heard("reconnecting")) >= 3, "some attempts in vain");
      assert.equal((await told()).texts.length, follower.published - 40);
      proxy.refuse(false);
      await tab.setOffline(false);
      await publish(5);
      await hasAll();
      assert.deepEqual((await told()).lifecycle, ["offline", "online"]);
    });
  });
});

const categories = ["engine", "tool"];

/** Keeps what a page logs, and the errors that nobody caught. */
const noteErrors = `
  var lines = [], errors = [];
  console.log = (...words) => lines.push(words.join(" "));
  addEventListener("error", (event) => errors.push(event.message));
  addEventListener("unhandledrejection", (event) => errors.push(String(event.reason)));
`;

const types = { ".html": "text/html", ".js": "text/javascript" };

/** Serves a folder, and by their path some texts, or what a function answers; answers the address. */
async function serve(t, folder, { port, ...texts }) {
  const web = createServer(async (request, response) => {
    const path = request.url === "/" ? "/index.html" : request.url;
    if (typeof texts[path] === "function") {
      texts[path](response);
      return;
    }
    if (texts[path] !== undefined) {
      response.end(texts[path]);
      return;
    }
    const file = (await readdir(folder, { recursive: true })).find((name) => `/${name}` === path);
    if (file === undefined) response.writeHead(404).end();
    else response.writeHead(200, { "Content-Type": types[extname(file)] ?? "text/plain" }).end(await readFile(join(folder, file)));
  });
  await new Promise((resolve) => web.listen(port, "127.0.0.1", resolve));
  t.after(() => new Promise((resolve) => {
    web.closeAllConnections();
    web.close(resolve);
  }));
  return `http://127.0.0.1:${port}/`;
}
