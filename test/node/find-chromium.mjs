// The browser for the tests. test/find-chromium.sh has the rules, because `make` checks them too.
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const script = fileURLToPath(new URL("../find-chromium.sh", import.meta.url));
const find = (...args) => execFileSync(script, args, { encoding: "utf8" }).trim();

/** The full browser. */
export const findChromium = () => find();

/** The headless shell if it is installed, and otherwise the full browser. */
export const findHeadlessChromium = () => find("headless");
