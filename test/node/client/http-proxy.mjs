// An HTTP proxy that lets no WebSocket through.
import { createServer, request } from "node:http";
import { buffer } from "node:stream/consumers";
import { WebSocketServer } from "ws";

/**
 * A proxy of a company: requests pass, and an upgrade is a word that it does not know. One
 * that looks into every answer holds it back until it has ended; another one opens a
 * WebSocket, and lets nothing through.
 */
export async function startProxy(t, port, { holdsBack = false, isMute = false } = {}) {
  const open = new Set();
  const web = createServer((asked, answer) => {
    const { method, url, headers } = asked;
    const onward = request({ host: "127.0.0.1", port, method, path: url, headers }, (response) => {
      const pass = (body) => answer.writeHead(response.statusCode, response.headers).end(body);
      if (holdsBack) void buffer(response).then(pass, () => answer.destroy());
      else response.pipe(answer.writeHead(response.statusCode, response.headers));
    });
    onward.on("error", () => answer.destroy());
    answer.on("close", () => onward.destroy());
    asked.pipe(onward);
  });
  // Unlike a browser, Node's fetch fails a request on a connection that the proxy is just closing.
  web.keepAliveTimeout = 0;
  const proxy = { upgrades: 0, cut: () => open.forEach((socket) => socket.destroy()) };
  web.on("upgrade", (asked, socket, head) => {
    proxy.upgrades++;
    if (isMute) new WebSocketServer({ noServer: true }).handleUpgrade(asked, socket, head, () => {});
    else socket.end("HTTP/1.1 403 Forbidden\r\nConnection: close\r\n\r\n");
  });
  web.on("connection", (socket) => {
    open.add(socket);
    socket.on("error", () => {}); // after an upgrade, the HTTP server no longer handles a reset
    socket.on("close", () => open.delete(socket));
  });
  await new Promise((resolve) => web.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    proxy.cut();
    web.close();
  });
  proxy.ws = `ws://127.0.0.1:${web.address().port}`;
  return proxy;
}
