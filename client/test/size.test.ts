import assert from "node:assert/strict";
import { test } from "node:test";

const limitBytes = 22 * 1_024;

test(`an application with the whole client grows by less than ${limitBytes} bytes, minified and gzipped`, async (t) => {
  const script = new URL("../../scripts/size.mjs", import.meta.url).href;
  const { sizeOf } = (await import(script)) as { sizeOf: (imported: string) => Promise<number> };
  const bytes = await sizeOf("* as all");
  t.diagnostic(`${bytes} bytes`);
  assert.ok(bytes < limitBytes, `${bytes} bytes`);
  assert.ok(bytes > limitBytes / 3, `${bytes} bytes: is all of it there?`);
});
