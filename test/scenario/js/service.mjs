// A back end with the npm package. Node keeps its connections alive.
import { setTimeout as sleep } from "node:timers/promises";
import { createPublisher } from "../../../client/dist/server.js";

const publishers = new Map();

function publisherAt({ address, token }) {
  if (!publishers.has(address)) publishers.set(address, createPublisher({ url: `http://${address}`, token }));
  return publishers.get(address);
}

export async function publish({ conversation, status, ...server }, signal) {
  const { sequence } = await publisherAt(server).publish(conversation, status, { signal });
  return sequence;
}

export async function job({ conversation, run, words, ...server }) {
  await publisherAt(server).job(conversation, run, async (work) => {
    for (const word of words) work.part("answer").write(await sleep(100, word));
    const { value } = await work.ask("Go on?", { options: ["yes", "no"] });
    work.part("answer").write(value);
  });
}

export async function endlessJob({ conversation, run, word, ...server }) {
  await publisherAt(server).job(conversation, run, async (work) => {
    for (;;) work.part("log").write(await sleep(100, word, { signal: work.signal }));
  });
}
