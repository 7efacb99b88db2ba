// Services on nats.js for test/e2e/badday_services_test.go. Each connects with the manual's code, and
// prints its key's name after every acknowledged status. They end when standard input closes.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { compileFunction } from "node:vm";
import { jetstream } from "@nats-io/jetstream";
import { connect, nkeyAuthenticator } from "@nats-io/transport-node";

const { snippet, keysDir, inboxes, overrides } = JSON.parse(process.argv[2]);
const [call] = snippet.match(/connect\(\{.*?\n\}\)/s);
const connectAsInManual = compileFunction(`return ${call}`, ["connect", "nkeyAuthenticator", "seed"]);

async function serve([key, inboxPrefix]) {
  const seed = readFileSync(`${keysDir}/${key}.nk`, "utf8").trim();
  const dial = (options) => connect({ ...options, ...overrides, inboxPrefix });
  const nc = await connectAsInManual(dial, nkeyAuthenticator, seed);
  const js = jetstream(nc);
  while (!nc.isClosed()) {
    try {
      await js.publish("status.shop-1.progress", JSON.stringify({ text: "Working" }));
      console.log(key);
    } catch {
      // The next status follows.
    }
    await sleep(250);
  }
  console.log(key, `closed: ${await nc.closed()}`);
}

process.stdin.on("end", () => process.exit()).resume();
await Promise.all(Object.entries(inboxes).map(serve));
