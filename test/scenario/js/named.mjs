// A page with nats-core or nats.ws, which resumes by its unique name. It has short timers.
import { setTimeout as sleep } from "node:timers/promises";
import { clients } from "../../node/clients.mjs";
import { aborted, allowRenewal } from "./pages.mjs";

const timers = { timeout: 5000, maxReconnectAttempts: -1, reconnectTimeWait: 200, pingInterval: 2000, maxPingOut: 2 };

export async function open(page, signal, report) {
  const library = clients.find(({ name }) => name === page.library);
  const state = allowRenewal(page, signal);
  const options = { ...timers, servers: `ws://${page.address}`, name: crypto.randomUUID(), authenticator: library.authenticator(() => state.token) };
  let connection;
  while (!(connection = await library.connect(options).catch(() => undefined))) await sleep(1000, undefined, { signal });
  void aborted(signal).then(() => connection.close());

  for (const { conversation, categories, wildcard } of page.watches) {
    for (const category of wildcard ? ["*"] : categories) subscribe(connection, conversation, category, report);
  }
  state.connection = connection;
  // A flush fails with its connection, and the next connection subscribes again.
  const flush = () => connection.flush().then(() => true, () => false);
  while (!connection.isClosed() && !(await flush())) await sleep(200);
  if (!connection.isClosed()) report({ ready: true });
  report({ ended: `the connection has ended: ${await connection.closed()}` });
}

function subscribe(connection, conversation, category, report) {
  connection.subscribe(`status.${conversation}.${category}`, {
    callback(error, message) {
      if (error) return report({ conversation, ended: error.message });
      const first = Number(message.headers.get("Status-Truncated"));
      if (first) report({ conversation, category: category === "*" ? "" : category, gap: true, first });
      const seq = Number(message.headers.get("Nats-Sequence"));
      if (seq) report({ conversation, category: message.subject.split(".")[2], text: message.json().text, seq });
    },
  });
}
