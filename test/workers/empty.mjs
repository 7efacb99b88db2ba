// node empty.mjs job|run ID...
// Does empty jobs for TestEmptyJobNeedsNoMoreRequestsThanRun.
import { createPublisher } from "../../client/dist/server.js";

const [call, ...ids] = process.argv.slice(2);
const publisher = createPublisher({ url: process.env.STATUSWIRE_URL, token: process.env.STATUSWIRE_TOKEN });
for (const id of ids) {
  if (call === "job") await publisher.job("c1", id, () => {});
  else await (await publisher.startRun("c1", { id, attempt: "next" })).end();
}
