import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

/** The packages that a source file imports, also for types and through other files. */
function packagesOf(file: URL, seen = new Set<string>()): string[] {
  if (seen.has(file.href)) return [];
  seen.add(file.href);
  const imported = Array.from(
    readFileSync(file, "utf8").matchAll(/^(?:import|export|\}).* from "(.*)";$/gm),
    ([, name = ""]) => name,
  );
  return imported.flatMap((name) => (name.startsWith(".") ? packagesOf(new URL(name, file), seen) : name));
}

const packagesOfEntry = (entry: string): string[] => packagesOf(new URL(`../../src/${entry}.ts`, import.meta.url));

test("an application without the optional peers can type-check the entries that need none", () => {
  for (const entry of ["mod", "runs", "element", "http", "shared", "server", "bullmq", "ag-ui/server"]) {
    assert.deepEqual(packagesOfEntry(entry), [], entry);
  }
  assert.ok(packagesOfEntry("ai").includes("ai"));
});

test("only testing/node imports Node's modules", () => {
  const { exports } = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8")) as {
    exports: object;
  };
  const entries = Array.from(
    JSON.stringify(exports).matchAll(/"\.\/dist\/(?!cjs\/)([^"]+)\.js"/g),
    ([, name = ""]) => name,
  );
  const needingNode = entries.filter((entry) => packagesOfEntry(entry).some((name) => name.startsWith("node:")));
  assert.deepEqual(needingNode, ["node-testing"]);
});
