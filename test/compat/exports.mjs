// node exports.mjs PACKAGE_DIR
//
// Prints a line for each value and type that a built client offers through `import` or `require`.
// Run by npm_test.go.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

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
      name: `${loader} ${path}`,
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

function declarationsOf(program, file) {
  const checker = program.getTypeChecker();
  return checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file))).map(({ name }) => name);
}

async function exportsOf(dir) {
  const entryPoints = entryPointsOf(dir);
  const found = new Set(entryPoints.map(({ name }) => name));
  const modules = entryPoints.filter(({ code }) => !code.endsWith(".json"));
  const program = programOf(modules.map(({ types }) => types));
  for (const { name, loader, code, types } of modules) {
    const values = loader === "import" ? await import(pathToFileURL(code)) : require(code);
    for (const value of Object.keys(values)) found.add(`${name} ${value}`);
    if (loader === "import") for (const declared of declarationsOf(program, types)) found.add(`${name} ${declared}`);
  }
  return found;
}

console.log([...(await exportsOf(process.argv[2]))].join("\n"));
