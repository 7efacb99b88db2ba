// Runs the scenario's JavaScript clients, and ends with its standard input.
//
// Each input line is a call, {"call":1,"module":"pages","function":"renew","args":{…}}, or aborts
// one, {"abort":1}. The function gets its arguments, the call's signal and a function for reports.
// Each output line is a report of a call, or its end with "done" and a result or an error.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const NodeWebSocket = createRequire(new URL("../../node/", import.meta.url))("ws");

// Like a browser, it waits only briefly for the peer's close frame, and an error without a handler
// does not end the process. nats-core removes its handler when it gives up on a connection.
globalThis.WebSocket = class extends NodeWebSocket {
  constructor(url, protocols) {
    super(url, protocols, { closeTimeout: 2000 });
    this.on("error", () => {});
  }
};

const running = new Map();

const send = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);

async function run({ call, module, function: name, args }) {
  const controller = new AbortController();
  running.set(call, controller);
  try {
    const functions = await import(`./${module}.mjs`);
    const result = await functions[name](args, controller.signal, (report) => send({ call, report }));
    send({ call, done: true, result });
  } catch (error) {
    send({ call, done: true, error: { message: `${error}`, permanent: error.retryable === false } });
  }
  running.delete(call);
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  if (request.abort) running.get(request.abort)?.abort();
  else void run(request);
}
process.exit();
