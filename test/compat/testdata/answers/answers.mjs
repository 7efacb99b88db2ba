// Writes concurrent answers with the client in the given directory, and checks their text.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { pathToFileURL } from "node:url";

const { createPublisher } = await import(pathToFileURL(`${process.argv[2]}/dist/server.js`));
const publisher = createPublisher({ url: process.env.STATUSWIRE_URL, token: process.env.STATUSWIRE_TOKEN });
const runs = await Promise.all(Array.from({ length: 8 }, () => publisher.startRun("c1", { id: randomUUID() })));
for (const token of "aé😀\nz") {
  for (const run of runs) run.part("a").write(token);
  await Promise.all(runs.map((run) => run.part("a").flush()));
}
for (const run of runs) {
  assert.equal((await run.get()).parts.a, "aé😀\nz");
  await run.end();
}
