// The npm worker of the tokens and capacity benchmarks. The first line of its input has the options.
// Each later line is [first, count], for which it writes those tokens to every run, and then answers.

import { createInterface } from "node:readline";
import { setImmediate as yieldToIO, setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const { module, urls, token, conversations, rate } = JSON.parse((await lines.next()).value);
const { createPublisher } = await import(pathToFileURL(module).href);
const publishers = urls.map((url) => createPublisher({ url, token }));
const parts = [];
for (const [i, conversation] of conversations.entries()) {
  const run = await publishers[i % publishers.length].startRun(conversation, { id: "npm" });
  parts.push(run.part("answer"));
}
console.log("ready");

for await (const line of lines) {
  const [first, count] = JSON.parse(line);
  const start = performance.now();
  for (let i = 0; i < count * parts.length; i++) {
    const early = start + (i * 1000) / (rate * parts.length) - performance.now();
    if (early > 0) await sleep(early);
    else if (i % 1000 === 0) await yieldToIO(); // a worker that is behind must still send
    const number = first + Math.floor(i / parts.length);
    parts[i % parts.length].write(` t${String(number % 10_000).padStart(4, "0")}`);
  }
  await Promise.all(parts.map((part) => part.flush()));
  console.log("stored");
}
