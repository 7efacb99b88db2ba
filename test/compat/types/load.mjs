// Loads the declaration files of built npm clients.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

// TypeScript 7, which builds the client, does not have this API.
export const ts = createRequire(new URL("../../node/", import.meta.url))("typescript");

/** Pairs of an entry point and its declarations. The CommonJS build has the same ones. */
function entryPointsOf(dir) {
  const { exports } = JSON.parse(readFileSync(join(dir, "package.json"), "utf8"));
  return Object.entries(exports)
    .filter(([name]) => !name.endsWith(".json"))
    .map(([name, target]) => [name, join(dir, target.types ?? target.default.types)]);
}

/**
 * Returns a type checker, and for each directory a map from "ENTRY_POINT NAME" to the exported symbol.
 * All use the peer dependencies of the first, so that a peer's type is the same in each.
 */
export function load(dirs) {
  const options = { module: ts.ModuleKind.NodeNext, strict: true, exactOptionalPropertyTypes: true, lib: ["lib.esnext.d.ts", "lib.dom.d.ts"], types: [] };
  const host = ts.createCompilerHost(options);
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseNone;
  host.resolveModuleNameLiterals = (literals, from) =>
    literals.map(({ text }) => ts.resolveModuleName(text, text.startsWith(".") || !isOwnFile(from) ? from : join(dirs[0], "index.ts"), options, host));
  const entryPoints = dirs.map(entryPointsOf);
  const program = ts.createProgram(entryPoints.flat().map(([, file]) => file), options, host);
  const checker = program.getTypeChecker();
  const exportsOf = ([name, file]) =>
    checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file))).map((symbol) => [`${name} ${symbol.name}`, targetOf(checker, symbol)]);
  return { checker, packages: entryPoints.map((files) => new Map(files.flatMap(exportsOf))) };
}

export const targetOf = (checker, symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);

const isOwnFile = (name) => !name.includes("/node_modules/");

/** Whether a client declares the symbol, and not a peer or the standard library. */
export const isOwn = (symbol) => symbol?.declarations?.some((node) => isOwnFile(node.getSourceFile().fileName)) ?? false;

export const isPrivate = (node) => (node.name !== undefined && ts.isPrivateIdentifier(node.name)) || (ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Private) !== 0;
