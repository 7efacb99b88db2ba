// Ports at which nobody else listens, also while a server that is to come back is away: the
// same blocks as those of internal/testutil/addresstest, which says why. Who listens at the first port
// of a block has it.
import { randomInt } from "node:crypto";
import { createServer } from "node:net";

const [FIRST, LAST, BLOCK] = [10_100, 32_000, 100];

/** A listener at the port, which keeps no process alive; undefined when it is taken. */
function take(port) {
  return new Promise((resolve) => {
    const listener = createServer().unref();
    listener.once("error", () => resolve(undefined)).listen(port, "127.0.0.1", () => resolve(listener));
  });
}

async function* ports() {
  const blocks = (LAST - FIRST) / BLOCK;
  const begin = randomInt(blocks);
  for (let i = 0; i < blocks; i++) {
    const first = FIRST + ((begin + i) % blocks) * BLOCK;
    if (!(await take(first))) continue;
    for (let port = first + 1; port < first + BLOCK; port++) {
      const probe = await take(port);
      if (!probe) continue;
      await new Promise((resolve) => probe.close(resolve));
      yield port;
    }
  }
}

const free = ports();

/** A port of the loopback interface that no other call returns, in whatever process. */
export async function freePort() {
  const { value, done } = await free.next();
  if (done) throw new Error("every port is taken");
  return value;
}
