// The application that serves the pages, their libraries and their tokens.
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { fileURLToPath } from "node:url";
import { build } from "../../../client/node_modules/vite/dist/node/index.js";

const pathOf = (file) => fileURLToPath(new URL(file, import.meta.url));

async function bundle(file) {
  const lib = { entry: pathOf(file), formats: ["es"] };
  const [{ output }] = await build({ configFile: false, logLevel: "error", build: { lib, write: false, minify: false } });
  return output[0].code;
}

const libraries = {
  "nats.ws": await readFile(pathOf("../../node/node_modules/nats.ws/esm/nats.js")),
  "@nats-io/nats-core": await bundle("nats-core.js"),
  "@statuswire/client": await bundle("../../../client/dist/mod.js"),
  "phoenix-1.7": await readFile(pathOf("../node_modules/phoenix-1.7/priv/static/phoenix.mjs")),
  "phoenix-1.8": await readFile(pathOf("../node_modules/phoenix-1.8/priv/static/phoenix.mjs")),
  ws: "export default WebSocket;",
};
const imports = Object.fromEntries(Object.keys(libraries).map((name) => [name, `/${name}`]));
const head = `<!doctype html><meta charset="utf-8">
  <script type="importmap">${JSON.stringify({ imports })}</script>
  <script>${await readFile(pathOf("page.js"), "utf8")}</script>`;

async function reply(cell, path) {
  if (path === "") return ["text/html", head + cell.html()];
  if (path === "statuswire-token") return ["text/plain", await cell.token()];
  if (path in libraries) return ["text/javascript", libraries[path]];
  return ["text/html", "<!doctype html><title>Another page</title>"];
}

/** Serves each cell at its own host name, which keeps the cookies apart. Returns the port. */
export async function startSite(t, cells) {
  const site = createServer(async (request, response) => {
    const cell = cells.find(({ host }) => request.headers.host.startsWith(host));
    const [type, body] = await reply(cell, request.url.slice(1));
    response.writeHead(200, { "Content-Type": type }).end(body);
  });
  await once(site.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    site.closeAllConnections();
    site.close();
  });
  return site.address().port;
}
