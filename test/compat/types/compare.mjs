// node compare.mjs CURRENT_DIR RELEASED_DIR...
//
// Prints, as JSON by released directory, the changes of types that can break a program.
//
// Assignability would not do: it accepts a method with narrower parameters and a removed option, and
// rejects every class with private members. So this walks both versions of each export, and tracks
// whether the program reads a value or supplies it. A parameter reverses that role.
import { isOwn, isPrivate, load, ts } from "./load.mjs";

const { TypeFlags, SymbolFlags, SignatureKind } = ts;
const dirs = process.argv.slice(2);
const { checker, packages: [current, ...releases] } = load(dirs);

const show = (type) => checker.typeToString(type);
const casesOf = (type) => (type.isUnion() ? type.types : [type]);
const isOptional = (member) => (member.flags & SymbolFlags.Optional) !== 0;
const isHidden = (member) => member.declarations?.some(isPrivate) ?? false;
const isObject = (type) => (type.isIntersection() ? type.types.every((one) => isObject(boundOf(one))) : (type.flags & TypeFlags.Object) !== 0);
// See Absent in client/src/compatible.ts.
const isImpossible = (type) => type.isIntersection() && type.types.some((one) => one.flags & TypeFlags.Void);
const constraintOf = (type) => checker.getBaseConstraintOfType(type) ?? checker.getUnknownType();
const boundOf = (type) => (type.flags & TypeFlags.InstantiableNonPrimitive ? (type.getDefault() ?? constraintOf(type)) : type);
const isReadonly = (member) =>
  (member.flags & SymbolFlags.Accessor) === SymbolFlags.GetAccessor || member.declarations?.some((node) => ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Readonly);

/** The type arguments of two instances of another package's generic type, such as Promise. */
function foreignArguments(old, now) {
  const isLibrary = (symbol) => symbol.declarations[0].getSourceFile().hasNoDefaultLib; // Omit and the like are compared by their result
  if (old.aliasTypeArguments && old.aliasSymbol === now.aliasSymbol && !isLibrary(old.aliasSymbol)) return [old.aliasTypeArguments, now.aliasTypeArguments];
  if (old.objectFlags & ts.ObjectFlags.Reference && old.target === now.target) return [checker.getTypeArguments(old), checker.getTypeArguments(now)];
  return undefined;
}

const results = new Map();

/** Returns the breaking changes. `supplied`: the program creates the value, and the library reads it. */
function compare(before, after, supplied, path) {
  if (before.isTypeParameter() && after.isTypeParameter() && !before.isThisType) {
    const narrowed = compare(constraintOf(before), constraintOf(after), true, `${path}<${show(before)}>`);
    if (narrowed.length > 0) return narrowed;
  }
  const [old, now] = [boundOf(before), boundOf(after)];
  const [from, to] = supplied ? [old, now] : [now, old];
  if (old === now || now.flags & TypeFlags.Any || to.flags & (TypeFlags.Unknown | TypeFlags.Void)) return [];
  const changed = [`${path}: ${supplied ? "accepts" : "is"} ${show(now)}, was ${show(old)}`];
  if (old.flags & TypeFlags.Any) return changed;
  const generic = foreignArguments(old, now);
  if (generic) return generic[0].flatMap((type, i) => (generic[1][i] ? compare(type, generic[1][i], supplied, path) : []));
  if (old.isUnion() || now.isUnion()) return compareUnions(old, now, supplied, path) ?? changed;
  if (!isObject(old) || !isObject(now)) return checker.isTypeAssignableTo(from, to) ? [] : changed;
  const isForeign = (type) => type.symbol?.flags & (SymbolFlags.Interface | SymbolFlags.Class) && !isOwn(type.symbol);
  if (isForeign(old) && isForeign(now)) return checker.isTypeAssignableTo(from, to) ? [] : changed;

  const key = `${old.id} ${now.id} ${supplied}`;
  if (!results.has(key)) {
    results.set(key, []); // for recursive types
    const name = [old.aliasSymbol, old.symbol].find((symbol) => isOwn(symbol) && symbol.flags & (SymbolFlags.TypeAlias | SymbolFlags.Interface | SymbolFlags.Class))?.name;
    results.set(key, [...new Set(compareObjects(old, now, supplied, name ?? path))]);
  }
  return results.get(key);
}

/** Returns undefined if a case has no counterpart. A set of codes may grow, but not shrink. */
function compareUnions(old, now, supplied, path) {
  const codes = casesOf(old).filter((type) => type.isStringLiteral());
  if (!codes.every((code) => checker.isTypeAssignableTo(code, now))) return undefined;
  const [from, to] = (supplied ? [old, now] : [now, old]).map((type) => casesOf(type).filter((one) => !isImpossible(one)).flatMap((one) => casesOf(boundOf(one))));
  const changes = [];
  for (const source of from.filter((type) => !(type.isStringLiteral() && codes.length > 1))) {
    if (!isObject(source)) {
      if (!to.some((target) => checker.isTypeAssignableTo(source, target))) return undefined;
      continue;
    }
    const namesakes = to.filter((target) => show(target) === show(source));
    const candidates = namesakes.length > 0 ? namesakes : to.filter((target) => isObject(target) || checker.isTypeAssignableTo(source, target));
    const [nearest] = candidates.map((target) => (supplied ? compare(source, target, true, path) : compare(target, source, false, path))).toSorted((a, b) => a.length - b.length);
    if (nearest === undefined) return undefined;
    changes.push(...nearest);
  }
  return changes;
}

function* compareObjects(old, now, supplied, path) {
  if (supplied && old.symbol?.flags & SymbolFlags.Class) return; // its constructor adds the new members
  const nameOf = (member) => member.name.replace(/@\d+$/, ""); // a key that is a symbol has its id
  const [before, after] = [old, now].map((type) => new Map(type.getProperties().map((member) => [nameOf(member), member])));
  for (const [name, member] of before) {
    if (isHidden(member)) continue;
    if (!after.has(name) || isHidden(after.get(name))) {
      yield `${path}.${name}: removed`;
      continue;
    }
    if (!isReadonly(member) && isReadonly(after.get(name))) yield `${path}.${name}: now readonly`;
    yield* compare(checker.getTypeOfSymbol(member), checker.getTypeOfSymbol(after.get(name)), supplied, `${path}.${name}`);
  }
  for (const [name, member] of after) {
    if (supplied && !isOptional(member) && (!before.has(name) || isOptional(before.get(name)))) yield `${path}.${name}: now required`;
  }
  for (const { keyType, type } of checker.getIndexInfosOfType(old)) {
    const index = checker.getIndexInfosOfType(now).find((one) => one.keyType === keyType);
    yield* index ? compare(type, index.type, supplied, `${path}[]`) : [`${path}[]: removed`];
  }
  for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
    for (const signature of checker.getSignaturesOfType(old, kind)) {
      const overloads = checker.getSignaturesOfType(now, kind).map((one) => [...compareSignatures(signature, one, supplied, path)]);
      yield* overloads.toSorted((a, b) => a.length - b.length)[0] ?? [`${path}(): removed`];
    }
  }
}

function* compareSignatures(old, now, supplied, path) {
  if (!supplied && now.minArgumentCount > old.minArgumentCount) yield `${path}(${now.parameters[old.minArgumentCount].name}): now required`;
  for (const [i, parameter] of old.parameters.entries()) {
    const at = `${path}(${parameter.name})`;
    yield* now.parameters[i] ? compare(checker.getTypeOfSymbol(parameter), checker.getTypeOfSymbol(now.parameters[i]), !supplied, at) : [`${at}: removed`];
  }
  yield* compare(old.getReturnType(), now.getReturnType(), supplied, `${path}()`);
}

function* compareExports(released) {
  for (const [name, old] of released) {
    const now = current.get(name);
    if (now === undefined) yield `${name}: removed`;
    for (const [meaning, typeOf] of [[SymbolFlags.Value, checker.getTypeOfSymbol], [SymbolFlags.Type, checker.getDeclaredTypeOfSymbol]]) {
      if (old.flags & meaning && now?.flags & meaning) yield* compare(typeOf(old), typeOf(now), false, old.name);
    }
  }
}

console.log(JSON.stringify(Object.fromEntries(releases.map((released, i) => [dirs[i + 1], [...new Set(compareExports(released))].toSorted()]))));
