// The npm worker of the tokens and capacity benchmarks. The first line of its input has the options.
// Each later line is [first, count], for which it writes those tokens to every run, and then answers.

import { createInterface } from "node:readline";
import { setImmediate as yieldToIO, setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const { module, id, urls, token, conversations, rate } = JSON.parse((await lines.next()).value);
const { createPublisher } = await import(pathToFileURL(module).href);
const publishers = urls.map((url) => createPublisher({ url, token }));
const parts = [];
const startPart = async (conversation, i) => (await publishers[i % publishers.length].startRun(conversation, { id })).part("answer");
while (parts.length < conversations.length) {
  const next = conversations.slice(parts.length, parts.length + 32);
  parts.push(...(await Promise.all(next.map((conversation, i) => startPart(conversation, parts.length + i)))));
}
console.log("ready");

for await (const line of lines) {
  const [first, count] = JSON.parse(line);
  const start = performance.now();
  // Each turn of the event loop writes the tokens that were due when it began, so that a worker
  // that is behind still sends.
  let turnBegan = start;
  for (let i = 0; i < count * parts.length; i++) {
    const due = start + (i * 1000) / (rate * parts.length);
    while (due > turnBegan) {
      const early = due - performance.now();
      await (early > 0 ? sleep(early) : yieldToIO());
      turnBegan = performance.now();
    }
    const number = first + Math.floor(i / parts.length);
    parts[i % parts.length].write(` t${String(number % 10_000).padStart(4, "0")}`);
  }
  await Promise.all(parts.map((part) => part.flush()));
  console.log("stored");
}
