// The Markdown library. This module is loaded on demand and shares no code with the others.
// scripts/bundle.mjs puts the library into it, so that the package has no dependency.

import markdownIt from "markdown-it";
import type { Token } from "./markdown.ts";

const parser = markdownIt({ html: false, linkify: true });
parser.linkify.set({ fuzzyLink: false }); // or "setup.py" becomes a link

export const parse = (text: string): Token[] => parser.parse(text, {});
