import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "../src/element/markdown-parser.ts";

const shown = (text: string): string | undefined =>
  parse(text)[1]
    ?.children?.map(({ tag, content }) => (tag ? `<${tag}>` : content))
    .join("");

test("arithmetic keeps its asterisks", () => {
  for (const text of ["2*3*4 = 24", "a*b + c*d", "(1+2)*(3+4)*5", "x**2 + y**2", "2**n + 3**n", "1.5*-2*.5"]) {
    assert.equal(shown(text), text);
  }
});

for (const [text, want] of [
  ["**注意：**请先备份。", "<strong>注意：<strong>请先备份。"],
  ["これは**「重要」**です", "これは<strong>「重要」<strong>です"],
  ["**2*3*4** and *5*6*", "<strong>2*3*4<strong> and <em>5*6<em>"],
  ["**A**pple, **1**st", "<strong>A<strong>pple, <strong>1<strong>st"],
  ["un**believ**able (*so*).", "un<strong>believ<strong>able (<em>so<em>)."],
] as const) {
  test(text, () => assert.equal(shown(text), want));
}
