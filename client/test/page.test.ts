import assert from "node:assert/strict";
import { test } from "node:test";
import { type Message, readHeaders } from "../src/nats/message.ts";
import { PageReader } from "../src/page.ts";

const message = (body: string, ...headers: string[]): Message => ({
  subject: "_INBOX.1",
  headers: readHeaders(["NATS/1.0", ...headers].join("\r\n")),
  data: Buffer.from(body),
  string: () => body,
});

test("a gap is reported once: by a status if one is marked, and otherwise by the page", () => {
  const gap = "Status-Truncated: 20";
  const reader = new PageReader("epoch");
  reader.take(message("{}", gap));
  const page = reader.take(message("", gap));
  assert.deepEqual([page?.parts[0]?.truncated, page?.truncated], [20, undefined]);
  assert.equal(new PageReader("epoch").take(message("", gap))?.truncated, 20);
});

test("a page that breaks off keeps its statuses only if their epoch is known", async () => {
  const [known, unknown] = [new PageReader(undefined), new PageReader(undefined)];
  known.take(message("{}", "Nats-Sequence: 7", "Status-Epoch: e"));
  unknown.take(message("{}", "Nats-Sequence: 7"));
  const { epoch, nextAfter, rest } = await known.start(Promise.reject(new Error("cut")));
  assert.deepEqual([epoch, nextAfter], ["e", 7]);
  await assert.rejects(Promise.resolve(rest), /cut/);
  await assert.rejects(unknown.start(Promise.reject(new Error("cut"))), /cut/);
});
