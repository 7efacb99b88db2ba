import assert from "node:assert/strict";
import { test } from "node:test";
import { identityOf } from "../src/identity.ts";

const identity = (claims: string): string => identityOf(`head.${Buffer.from(claims).toString("base64url")}.signature`);

for (const [name, one, other, isEqual] of [
  ["a renewal", '{"sub":"a","exp":1,"jti":"x"}', '{"jti":"y","iat":1,"exp":2,"sub":"a"}', true],
  ["a nested claim with a registered name", '{"user":{"jti":"a"}}', '{"user":{"jti":"b"}}', false],
  ["ids that round to one number", '{"id":9007199254740992}', '{"id":9007199254740993}', false],
  ["tokens without a lasting claim", '{"jti":"a"}', '{"jti":"b"}', false],
  ["opaque tokens", "a", "b", false],
  ["opaque tokens with a number in the middle", "1", "2", false],
] as const) {
  test(`identity: ${name}`, () => assert.equal(identity(one) === identity(other), isEqual));
}
