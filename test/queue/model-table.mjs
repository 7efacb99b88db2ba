// Reads model-streams.json, and serves its streams as a model's host would.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { crc32 } from "node:zlib";

export const { formats, cases } = JSON.parse(readFileSync(new URL("model-streams.json", import.meta.url)));

/** Returns the items of each request, or undefined if the format lacks a step or a reason. */
export function requestsOf(format, stream) {
  const { steps, reasons } = formats[format];
  const requests = [[]];
  let block = 0;
  for (const step of stream) {
    const [, name, given = ""] = /^(\S+)(?: (.*))?$/s.exec(step);
    const argument = given.startsWith("$") ? reasons[given.slice(1)] : given;
    if (name === "request") {
      requests.push([]);
      block = 0;
      continue;
    }
    if (!steps[name] || argument === undefined) return undefined;
    for (const item of steps[name]) {
      const values = { $: argument, $reply: `r${requests.length}`, $block: block, m$block: `m${block}` };
      if (item === "next block") block++;
      else requests.at(-1).push(JSON.parse(JSON.stringify(item), (_, value) => (typeof value === "string" ? (values[value] ?? value) : value)));
    }
  }
  return requests;
}

export function casesOf(format) {
  const endings = Object.entries(formats[format].endings).flatMap(([outcome, reasons]) =>
    reasons.map((reason) => ({ name: `the reason ${reason}`, stream: ["begin", "text a", "text b", `end ${reason}`], text: "ab", outcome })));
  return [...endings, ...cases.filter(({ notFor }) => notFor !== format)].map((one) => ({ ...one, requests: requestsOf(format, one.stream) })).filter(({ requests }) => requests);
}

function numbers(...values) {
  const bytes = Buffer.alloc(4 * values.length);
  values.forEach((value, index) => bytes.writeUInt32BE(value, 4 * index));
  return bytes;
}

/** AWS's event stream. */
function frameOf(item) {
  const [[name, content]] = Object.entries(item);
  const kind = name.endsWith("Exception") ? "exception" : "event";
  const fields = Object.entries({ ":message-type": kind, [`:${kind}-type`]: name, ":content-type": "application/json" });
  const headers = Buffer.concat(fields.map(([key, value]) => Buffer.from([key.length, ...Buffer.from(key), 7, 0, value.length, ...Buffer.from(value)])));
  const body = Buffer.from(JSON.stringify(content));
  const prelude = numbers(16 + headers.length + body.length, headers.length);
  const frame = Buffer.concat([prelude, numbers(crc32(prelude)), headers, body]);
  return Buffer.concat([frame, numbers(crc32(frame))]);
}

function eventOf(item) {
  const name = item.type ?? item.event_type;
  return `${name ? `event: ${name}\n` : ""}data: ${JSON.stringify(item)}\n\n`;
}

const wires = {
  events: ["text/event-stream", eventOf],
  lines: ["application/x-ndjson", (item) => `${JSON.stringify(item)}\n`],
  frames: ["application/vnd.amazon.eventstream", frameOf],
};

/** The host replies to every request with what `reply` was given last. */
export async function startHost() {
  let next;
  const server = createServer(async (request, response) => {
    await once(request.resume(), "end");
    const [type, encode] = wires[formats[next.format].wire];
    response.writeHead(200, { "Content-Type": type });
    for (const item of next.items) response.write(encode(item));
    if (!next.hangs) response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${server.address().port}`,
    reply: (format, items, hangs = false) => void (next = { format, items, hangs }),
    close: () => server.close().closeAllConnections(),
  };
}
