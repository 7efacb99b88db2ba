// node list.mjs PACKAGE_DIR
//
// Prints a line for each export of a built client, and for each declaration and member that the
// exports refer to.
import { relative } from "node:path";
import { isOwn, isPrivate, load, targetOf, ts } from "./load.mjs";

const dir = process.argv[2];
const { checker, packages: [exported] } = load([dir]);
const printer = ts.createPrinter({ removeComments: true });
const textOf = (node) => printer.printNode(ts.EmitHint.Unspecified, node, node.getSourceFile()).replace(/\s+/g, " ").replace(/^(export )?(declare )?|;$/g, "").trim();
const nameOf = (symbol) => `${relative(`${dir}/dist`, symbol.declarations[0].getSourceFile().fileName).replace(".d.ts", "")}.${symbol.name}`;
const isTopLevel = (node) => node.parent !== undefined && (ts.isSourceFile(node.parent) || ts.isVariableDeclaration(node));

const reached = new Set(exported.values());

function addReferences(node) {
  const named = ts.isIdentifier(node) && checker.getSymbolAtLocation(node);
  const symbol = named && targetOf(checker, named);
  if (isOwn(symbol) && symbol.declarations.some(isTopLevel)) reached.add(symbol);
  ts.forEachChild(node, addReferences);
}

function linesOf(node) {
  if (node.members === undefined) return [textOf(node)];
  const parameters = node.typeParameters ? `<${node.typeParameters.map(textOf).join(", ")}>` : "";
  const heading = [(ts.isClassDeclaration(node) ? "class" : "interface") + parameters, ...(node.heritageClauses ?? []).map(textOf)];
  return [heading.join(" "), ...node.members.filter((member) => !isPrivate(member)).map((member) => `{ ${textOf(member)} }`)];
}

const lines = [...exported].map(([name, symbol]) => `${name} = ${nameOf(symbol)}`);
for (const symbol of reached) {
  symbol.declarations.forEach(addReferences);
  lines.push(...symbol.declarations.flatMap(linesOf).map((line) => `${nameOf(symbol)} ${line}`));
}
console.log(lines.toSorted().join("\n"));
