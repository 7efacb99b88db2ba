// What a plain "yes", such as an inbox sends, means for an interrupt with a `responseSchema`. Pure.

import { fieldsOf } from "../status.ts";

/** Any other boolean may mean the opposite, as `rejected` does. */
const consentFields = new Set(["approved", "approve", "accepted", "accept", "confirmed", "confirm"]);

function listed(value: unknown): unknown[] {
  if (value === undefined) return [];
  return Array.isArray(value) ? value : [value];
}

/** False in doubt, so that a valid answer is never refused. */
function excludesYes(schema: unknown): boolean {
  const { type, properties, enum: values, const: only, anyOf, oneOf } = fieldsOf(schema);
  const excludesStrings = type === undefined ? properties !== undefined : !listed(type).includes("string");
  if (excludesStrings) return true;
  if (Array.isArray(values) && !values.includes("yes")) return true;
  if (only !== undefined && only !== "yes") return true;
  return [anyOf, oneOf].some((choices) => Array.isArray(choices) && choices.every(excludesYes));
}

const isBoolean = (schema: unknown): boolean => listed(fieldsOf(schema).type).includes("boolean");

function payloadOf(schema: unknown): unknown {
  if (isBoolean(schema)) return true;
  const { properties, required } = fieldsOf(schema);
  const [name, ...others] = Object.entries(fieldsOf(properties)).flatMap(([key, field]) =>
    consentFields.has(key) && isBoolean(field) ? [key] : [],
  );
  return name !== undefined && others.length === 0 && listed(required).every((key) => key === name)
    ? { [name]: true }
    : undefined;
}

/** The fields for the metadata of the interrupt's question. */
export const rulesOf = (schema: unknown): object =>
  excludesYes(schema) ? { needs_payload: true, yes: payloadOf(schema) } : {};
