// The Markdown library. This module is loaded on demand and shares no code with the others.
// scripts/bundle.mjs puts the library into it, so that the package has no dependency.

import markdownIt from "markdown-it";
import cjkFriendly from "markdown-it-cjk-friendly";
import { drawTokens, type MakeLink, type Token } from "./markdown-dom.ts";

export { styles } from "./markdown-styles.ts";

const parser = markdownIt({ html: false, linkify: true }).use(cjkFriendly);
parser.linkify.set({ fuzzyLink: false }); // or "setup.py" becomes a link

/** Asterisks with the characters around them, as in a*b, (a+b)*-2 and x**2. */
const operator = /^[a-z\d)\]%²³π](\*[a-z\d(.$€£π-]|\*\*[\d(-])|^[\d)]\*\*[a-z]/i;
/** Only these cannot end emphasis either, unlike those in **A**pple. */
const betweenNumbers = /^[\d)]\*{1,2}\d|^\w\*\d/;

// CommonMark reads 2*3*4 as emphasis, which shows another number.
parser.inline.State = class extends parser.inline.State {
  override scanDelims(start: number, canSplitWord: boolean): { can_open: boolean; can_close: boolean; length: number } {
    const run = super.scanDelims(start, canSplitWord);
    const around = this.src.substring(start - 1, start + run.length + 1);
    run.can_open &&= !operator.test(around);
    run.can_close &&= !betweenNumbers.test(around);
    return run;
  }
};

export const parse = (text: string): Token[] => parser.parse(text, {});

export const draw = (box: Element, text: string, makeLink: MakeLink): void => drawTokens(box, parse(text), makeLink);
