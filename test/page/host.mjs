// An application on an origin of its own, whose pages load /statuswire.js under a strict policy.
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { Server } from "../node/client/statuswire.mjs";
import { startRun } from "../node/worker.mjs";

/** The code in the manual's script tag, for a server at this address. */
export async function loaderOf(address) {
  const manual = await readFile(new URL("../../docs/how-to/show-a-run.md", import.meta.url), "utf8");
  return /<script>(.*?)<\/script>/s.exec(manual)[1].replace("https://status.example.com", address);
}

/** Starts the application and a Statuswire server with default settings. `routes` adds or replaces replies, as [status, body, headers]. */
export async function startHost(config = "") {
  const routes = new Map();
  const app = createServer(async (request, response) => {
    const reply = routes.get(request.url.split("?")[0]) ?? [404, "not found"];
    const [status, body, headers] = typeof reply === "function" ? await reply(request) : reply;
    response.writeHead(status, headers).end(body);
  });
  await once(app.listen(0, "127.0.0.1"), "listening");
  const origin = `http://localhost:${app.address().port}`;
  const server = await Server.start(undefined, `allowed_origins: ["${origin}"]\n${config}`);
  const service = await server.service();
  const socket = server.http.replace("http", "ws");
  routes.set("/style.css", [200, ":root { color-scheme: light dark; font: 16px system-ui; max-width: 44rem; margin: auto }", { "Content-Type": "text/css" }]);
  routes.set("/token", async ({ url }) => [200, `${await server.sign(url.split("?")[1], 3_600)}\r\n`]);
  let count = 0;
  return {
    server,
    origin,
    routes,
    /** Adds a page with this content, and returns its address. */
    page(content, { connect = `'self' ${server.http} ${socket}`, script = `${server.http}/statuswire.js` } = {}) {
      const path = `/page-${++count}`;
      routes.set(path, [200, `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>Jobs</title>
        <link rel="stylesheet" href="/style.css"><script type="module" src="${script}"></script><main><h1>Jobs</h1>${content}</main>`, {
        "Content-Type": "text/html",
        "Content-Security-Policy": `default-src 'none'; script-src 'self' ${server.http}; style-src 'self'; img-src 'self'; connect-src ${connect}; form-action 'none'; require-trusted-types-for 'script'`,
        "Cross-Origin-Embedder-Policy": "require-corp",
      }]);
      return origin + path;
    },
    /** Two new users, and a conversation that the first owns and the second is a member of. */
    async team() {
      const [owner, member] = [`ann${++count}`, `bo${count}`];
      const c = await server.newConversation(owner, "--member", member);
      const tag = (attributes = "", user = owner) => `<statuswire-run conversation="${c}" token-url="/token?${user}" ${attributes}></statuswire-run>`;
      return { owner, member, c, tag, start: (id, options) => startRun(service, c, id, options) };
    },
    async close() {
      app.closeAllConnections();
      app.close();
      await server.close();
    },
  };
}
