// The client's README names only major versions of its peers that are tested. ai.mjs has the AI SDK and React; here is Svelte.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { build, preview } from "../../../client/node_modules/vite/dist/node/index.js";
import { newProject, peerSets, root } from "../../node/client/peers.mjs";
import { freePort } from "../../node/client/port.mjs";
import { Server } from "../../node/client/statuswire.mjs";
import { MAY_HANG } from "../../node/until.mjs";
import { launch, openPage, shows } from "../chromium.mjs";

const manifestOf = (folder) => JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
const majorOf = (modules, name) => Number.parseInt(manifestOf(join(modules, name)).version, 10);

let browser;
let server;
before(async () => {
  [browser, server] = await Promise.all([launch(), Server.start()]);
}, MAY_HANG);
after(() => Promise.all([browser?.close(), server?.close()]));

test("the supported versions of each peer are the major versions that are installed for tests", () => {
  const [supported] = /import a peer support .*/.exec(readFileSync(join(root, "client", "README.md"), "utf8"));
  for (const name of Object.keys(manifestOf(join(root, "client")).peerDependencies)) {
    const range = supported.split(`\`${name}\` `)[1]?.split(",")[0];
    const allowed = range?.split(" and ").map((version) => Number.parseInt(version, 10));
    const places = [...Object.values(peerSets), join(root, "test", "node", "node_modules")].filter((modules) => existsSync(join(modules, name)));
    assert.deepEqual(new Set(allowed), new Set(places.map((modules) => majorOf(modules, name))), `${name}: ${range}`);
  }
});

const component = `
  <script>
    import { setStatuswire, useConnection, useConversations, useStatuses } from "@statuswire/client/svelte";
    import { useRuns } from "@statuswire/client/svelte/runs";
    export let token, id;
    setStatuswire({ servers: "/ws", token });
    const [connection, inbox, timeline, list] = [useConnection(), useConversations(), useStatuses(id, { categories: ["tool"] }), useRuns(id)];
  </script>
  <p>{$connection.state} {$inbox.conversations.length} {$list.state} {$timeline.statuses.map(({ text }) => text)}</p>`;

for (const [set, modules] of Object.entries(peerSets)) {
  const major = majorOf(modules, "svelte");
  test(`the stores work in Svelte ${major}`, MAY_HANG, async (t) => {
    const { folder, load, remove } = await newProject(set, ["svelte"]);
    t.after(remove);
    const { user, token } = await server.newUser();
    const id = await server.newConversation(user);
    const options = JSON.stringify({ props: { token, id } });
    const mount = major === 4 ? `new App({ ...${options}, target: document.body });` : `import { mount } from "svelte"; mount(App, { ...${options}, target: document.body });`;
    await writeFile(join(folder, "App.js"), (await load("svelte/compiler")).compile(component, {}).js.code);
    await writeFile(join(folder, "index.html"), `<body><script type="module">import App from "./App.js"; ${mount}</script>`);
    await build({ root: folder, logLevel: "error", build: { minify: false } });
    const proxy = { "/ws": { target: server.http, ws: true, changeOrigin: true, rewriteWsOrigin: true } };
    const site = await preview({ root: folder, logLevel: "silent", preview: { host: "127.0.0.1", port: await freePort(), proxy } });
    t.after(() => void site.close());
    const page = await openPage(t, browser, { url: site.resolvedUrls.local[0] });
    await shows(page.locator("p"), /^connected 1 live $/);
    await (await server.publisher())(id, "tool", "Reading");
    await shows(page.locator("p"), /^connected 1 live Reading$/);
  });
}
