// The package as `make client` packs it, in new applications that have all else from the
// registry: the timeline of examples/, built for production, in Chromium; Node; Jest.
// `make test-frameworks` runs it: Next.js alone is some hundred MB.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import { inJest } from "../node/client/application.mjs";
import { freePort } from "../node/client/port.mjs";
import { Server } from "../node/client/statuswire.mjs";
import { MAY_HANG, until } from "../node/until.mjs";
import { launch, openPage } from "./chromium.mjs";
import { refusals, useTimeline } from "./timeline.mjs";

const root = fileURLToPath(new URL("../../", import.meta.url));
const read = (...path) => readFile(join(root, ...path), "utf8");
const packages = async (...folder) => JSON.parse(await read(...folder, "package.json"));

const timeout = 900_000; // the registry may be slow
const patience = MAY_HANG.timeout; // and so may the machine

/** A project of its own, which ends with the test. */
class Project {
  #folder = mkdtempSync(join(tmpdir(), "statuswire-packed-"));
  #env = { ...process.env, NEXT_TELEMETRY_DISABLED: "1" };

  /** Writes the files, by their names, and installs the packages and this one. */
  static async create(t, files, { dependencies, devDependencies, type }) {
    const project = new Project();
    t.after(() => rmSync(project.#folder, { recursive: true, maxRetries: 20, retryDelay: 100 }));
    const ours = join(root, "bin", `statuswire-client-${(await packages("client")).version}.tgz`);
    const needs = { private: true, type, dependencies: { ...dependencies, "@statuswire/client": `file:${ours}` }, devDependencies };
    for (const [name, text] of Object.entries({ ...files, "package.json": JSON.stringify(needs) })) {
      const path = join(project.#folder, name);
      await mkdir(dirname(path), { recursive: true });
      await writeFile(path, text);
    }
    await project.run("npm", "install", "--no-audit", "--no-fund");
    return project;
  }

  /** Runs a program of its packages, or of the machine, to its end. */
  async run(program, ...args) {
    await promisify(execFile)(await this.#find(program), args, { cwd: this.#folder, env: this.#env, maxBuffer: 1 << 24 }).catch((error) => {
      assert.fail(`${error.message}\n${error.stdout}`);
    });
  }

  /** Starts one that goes on until the test ends; answers what says what it has printed so far, and throws when it has ended. */
  async start(t, program, args, env) {
    const child = spawn(await this.#find(program), args, { cwd: this.#folder, env: { ...this.#env, ...env }, stdio: ["ignore", "pipe", "pipe"] });
    const ended = new Promise((resolve) => child.on("exit", resolve));
    t.after(() => {
      child.kill();
      return ended;
    });
    let printed = "";
    for (const output of [child.stdout, child.stderr]) output.on("data", (piece) => (printed += piece));
    return () => {
      if (child.exitCode !== null) throw new Error(`${program} has ended:\n${printed}`);
      return printed;
    };
  }

  async #find(program) {
    const installed = await readdir(join(this.#folder, "node_modules", ".bin")).catch(() => []);
    return installed.includes(program) ? join(this.#folder, "node_modules", ".bin", program) : program;
  }
}

/** A page of Next.js that uses all that the package has for pages. */
const everything = `"use client";
import { useState } from "react";
import { createClient } from "@statuswire/client";
import { StatuswireAgent } from "@statuswire/client/ag-ui";
import { chatTransport } from "@statuswire/client/ai";
import "@statuswire/client/ai/shared";
import { createDevtools } from "@statuswire/client/devtools";
import "@statuswire/client/element";
import { httpFallback } from "@statuswire/client/http";
import * as hooks from "@statuswire/client/react";
import { useSharedChat } from "@statuswire/client/react/ai";
import { useRun, useRuns } from "@statuswire/client/react/runs";
import { runsOf } from "@statuswire/client/runs";
import { sharedWebSocket } from "@statuswire/client/shared";
import { getToken } from "../token.js";

const send = async () => {};
const client = createClient({ servers: "/ws", token: getToken, WebSocket: sharedWebSocket({ WebSocket: httpFallback() }) });
runsOf(client, "demo");

function Hooks({ name }) {
  for (const hook of ["useStatuses", "useLatest", "useProgress", "useProgressState", "usePresence", "useHistory"]) hooks[hook]("demo");
  hooks.useHistory("demo", { since: new Date(0) });
  hooks.useConversations();
  useRun("demo", useRuns("demo", { states: ["running", "waiting"] }).runs[0]?.id);
  useSharedChat({ id: "demo", send });
  useState(() => [chatTransport({ client, send }), new StatuswireAgent({ client, threadId: "demo", send }), createDevtools()]);
  return <><p id={name}>{hooks.useConnection().state}</p><hooks.StatuswireDevtools /></>;
}

export default function Page() {
  const [own] = useState(() => createClient({ servers: "/ws", token: getToken }));
  return <>
    <hooks.StatuswireProvider servers="/ws" token={getToken}><Hooks name="options" /></hooks.StatuswireProvider>
    <hooks.StatuswireProvider client={client}><Hooks name="module" /></hooks.StatuswireProvider>
    <hooks.StatuswireProvider client={own}><Hooks name="state" /></hooks.StatuswireProvider>
    <statuswire-run />
  </>;
}
`;

describe("a timeline, as it is shipped", () => {
  let browser;
  before(async () => (browser = await launch()));
  after(() => browser?.close());

  /** Serves what was built, and uses it. */
  async function useBuilt(t, name, server, project, port, command) {
    const [program, ...args] = command;
    const printed = await project.start(t, program, [...args, "--port", port]);
    const url = `http://127.0.0.1:${port}/`;
    const html = () => fetch(url).then((response) => response.ok && response.text(), () => false);
    await until(() => printed() !== undefined && html(), printed, patience);
    const page = await openPage(t, browser, { url });
    await useTimeline(page, await server.publisher(patience), name);
    assert.deepEqual(refusals(await server.metrics()), []);

    const scripts = await page.evaluate(() => performance.getEntriesByType("resource").map((one) => one.name).filter((one) => /\.js(\?|$)/.test(one)));
    const sizes = await Promise.all(scripts.map(async (script) => gzipSync(await (await fetch(script)).text()).length));
    t.diagnostic(`${name}: ${(sizes.reduce((all, one) => all + one, 0) / 1000).toFixed(1)} kB of JavaScript, gzipped`);
    return html();
  }

  for (const name of ["react", "vue", "svelte"]) {
    test(`by Vite, in ${name}`, { timeout }, async (t) => {
      const server = await Server.start(t, "metrics: http\n", "--demo");
      const names = (await readdir(join(root, "examples", name))).filter((file) => /\.(html|jsx?|svelte|vue)$/.test(file));
      const files = Object.fromEntries(await Promise.all(names.map(async (file) => [file, await read("examples", name, file)])));
      files["vite.config.js"] = files["vite.config.js"].replace("http://127.0.0.1:8080", server.http);
      const project = await Project.create(t, files, await packages("examples", name));
      await project.run("vite", "build");
      await useBuilt(t, name, server, project, await freePort(), ["vite", "preview", "--strictPort", "--host", "127.0.0.1"]);
    });
  }

  test("by Next.js, which prerenders it and every hook, and with a server elsewhere", { timeout }, async (t) => {
    const port = await freePort();
    const server = await Server.start(t, `metrics: http\nallowed_origins: ["http://127.0.0.1:${port}"]\n`, "--demo");
    const files = {
      "app/layout.jsx": 'export default function Layout({ children }) { return <html lang="en"><body>{children}</body></html>; }\n',
      "app/page.jsx": 'import { App } from "./App.jsx";\nexport default function Page() { return <App />; }\n',
      "app/App.jsx": `"use client";\n${(await read("examples", "react", "App.jsx")).replace('"/ws"', JSON.stringify(server.ws))}`,
      "app/token.js": await read("examples", "react", "token.js"),
      "app/everything/page.jsx": everything,
      "next.config.mjs": `export default { cacheComponents: true, rewrites: async () => [{ source: "/demo.json", destination: "${server.http}/demo.json" }] };\n`,
    };
    const { dependencies } = await packages("examples", "react");
    const { ai, "@ai-sdk/react": aiReact } = (await packages("test", "peers")).devDependencies;
    const { "@ag-ui/client": agUi, rxjs, zod } = (await packages("client")).devDependencies;
    const peers = { ai, "@ai-sdk/react": aiReact, "@ag-ui/client": agUi, rxjs, zod };
    const project = await Project.create(t, files, { dependencies: { ...dependencies, ...peers, next: "16.5.3" } });
    await project.run("next", "build");
    const html = await useBuilt(t, "next", server, project, port, ["next", "start", "--hostname", "127.0.0.1"]);
    assert.match(html, /<p role="status">connecting/);
    const prerendered = await (await fetch(`http://127.0.0.1:${port}/everything`)).text();
    for (const name of ["options", "module", "state"]) assert.match(prerendered, new RegExp(`<p id="${name}">connecting`));
  });
});

test("Node follows a conversation as the how-to says, and Jest runs a test", { timeout }, async (t) => {
  const server = await Server.start(t, "metrics: http\n", "--demo");
  const [, watch] = /<!-- file: watch\.mjs -->\n```js\n([^]*?)```/.exec(await read("docs", "how-to", "connect.md"));
  const { jest, ws } = (await packages("test", "node")).devDependencies;
  const files = { "watch.mjs": watch.replace("ws://127.0.0.1:8080", server.ws), "app.test.js": inJest };
  const project = await Project.create(t, files, { dependencies: { ws }, devDependencies: { jest } });
  const printed = await project.start(t, "node", ["watch.mjs"], { TOKEN: await server.run("token", "--user", "alice") });
  await until(() => printed().includes("listening"), printed, patience);
  await (await server.publisher(patience))("demo", "tool", "Reading the manual");
  await until(() => printed().includes("tool Reading the manual"), printed, patience);
  assert.deepEqual(refusals(await server.metrics()), []);
  await project.run("jest");
});
