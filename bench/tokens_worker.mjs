// The npm worker of the tokens benchmark. The first line of its input has the options. Each later
// line is [first, count], for which it writes those tokens to every run. It answers every line.

import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const { module, url, token, conversations, rate } = JSON.parse((await lines.next()).value);
const { createPublisher } = await import(pathToFileURL(module).href);
const publisher = createPublisher({ url, token });
const parts = [];
for (const conversation of conversations) parts.push((await publisher.startRun(conversation, { id: "npm" })).part("answer"));
console.log("ready");

for await (const line of lines) {
  const [first, count] = JSON.parse(line);
  const start = performance.now();
  for (let i = 0; i < count * parts.length; i++) {
    const early = start + (i * 1000) / (rate * parts.length) - performance.now();
    if (early > 0) await sleep(early);
    const number = first + Math.floor(i / parts.length);
    parts[i % parts.length].write(` t${String(number % 10_000).padStart(4, "0")}`);
  }
  await Promise.all(parts.map((part) => part.flush()));
  console.log("stored");
}
