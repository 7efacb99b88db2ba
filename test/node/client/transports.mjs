// The ways in which the client reaches a server.
import { WebSocket } from "ws";
import { httpFallback } from "../../../client/dist/http.js";
import { sharedWebSocket } from "../../../client/dist/shared.js";
import { startProxy } from "./http-proxy.mjs";
import { installLocks } from "./locks.mjs";

installLocks();

export const newTab = (Socket = WebSocket) => sharedWebSocket({ WebSocket: Socket, patienceMillis: 60_000 });

async function overHttp(t, port, holdsBack) {
  const { ws } = await startProxy(t, port, { holdsBack });
  return { port: new URL(ws).port, Socket: httpFallback({ WebSocket, patienceMillis: holdsBack ? 500 : 60_000 }) };
}

/** Each takes the server's port, and returns the port to connect to and the client's `WebSocket` option. */
export const transports = {
  "a WebSocket": (_, port) => ({ port, Socket: WebSocket }),
  "a shared connection": (_, port) => ({ port, Socket: newTab() }),
  HTTP: (t, port) => overHttp(t, port, false),
  "buffered HTTP": (t, port) => overHttp(t, port, true),
};
