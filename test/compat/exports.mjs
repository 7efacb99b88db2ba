// node exports.mjs RELEASE=PACKAGE_DIR...
//
// Fails if the built client lacks an entry point, a value, a type or a member of a type that
// a released package has, through `import` or `require`. Run by npm_test.go.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

// TypeScript 7, which builds the client, does not have this API.
const require = createRequire(new URL("../node/", import.meta.url));
const ts = require("typescript");

/** Resolves conditional exports as Node.js does. */
function resolve(target, conditions) {
  if (typeof target === "string") return target;
  return Object.entries(target ?? {})
    .filter(([condition]) => condition === "default" || conditions.includes(condition))
    .map(([, inner]) => resolve(inner, conditions))
    .find(Boolean);
}

/** The files of each entry point, once for `import` and, if it has a CommonJS build, for `require`. */
function entryPointsOf(dir) {
  const { exports } = JSON.parse(readFileSync(join(dir, "package.json"), "utf8"));
  return Object.entries(exports).flatMap(([path, target]) =>
    (target.require ? ["import", "require"] : ["import"]).map((loader) => ({
      name: `${loader} "${path}"`,
      loader,
      code: join(dir, resolve(target, [loader])),
      types: join(dir, resolve(target, [loader, "types"])),
    })),
  );
}

/** Loads declaration files without those of other packages, which are large. */
function programOf(files) {
  const options = { module: ts.ModuleKind.NodeNext, lib: ["lib.es5.d.ts"], types: [] };
  const host = ts.createCompilerHost(options);
  host.resolveModuleNameLiterals = (literals, from) => literals.map(({ text }) => (text.startsWith(".") ? ts.resolveModuleName(text, from, options, host) : {}));
  return ts.createProgram(files, options, host);
}

function* declarationsOf(program, file) {
  const checker = program.getTypeChecker();
  for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))) {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    if (symbol.flags & ts.SymbolFlags.Value && !exported.declarations.some(ts.isTypeOnlyImportOrExportDeclaration)) yield `declaration of ${exported.name}`;
    if (!(symbol.flags & ts.SymbolFlags.Type)) continue;
    yield `type ${exported.name}`;
    for (const { name } of checker.getDeclaredTypeOfSymbol(symbol).getProperties()) {
      if (!/^(#|__)/.test(name)) yield `member ${exported.name}.${name}`;
    }
  }
}

async function exportsOf(dir) {
  const entryPoints = entryPointsOf(dir);
  const found = new Set(entryPoints.map(({ name }) => name));
  const modules = entryPoints.filter(({ code }) => !code.endsWith(".json"));
  const program = programOf(modules.map(({ types }) => types));
  for (const { name, loader, code, types } of modules) {
    const values = loader === "import" ? await import(pathToFileURL(code)) : require(code);
    for (const value of Object.keys(values)) found.add(`${name}: value ${value}`);
    for (const declaration of declarationsOf(program, types)) found.add(`${name}: ${declaration}`);
  }
  return found;
}

const current = await exportsOf(fileURLToPath(new URL("../../client", import.meta.url)));
for (const argument of process.argv.slice(2)) {
  const [release, dir] = argument.split(/=(.*)/);
  const released = await exportsOf(dir);
  for (const known of ["value connect", "declaration of connect", "type Status", "member Status.text"]) {
    assert.ok(released.has(`import ".": ${known}`), `${release}: did not find the ${known}`);
  }
  for (const name of released) {
    if (current.has(name)) continue;
    console.error(`${release}: ${name} is gone; keep it and mark it deprecated`);
    process.exitCode = 1;
  }
}
