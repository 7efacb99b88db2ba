// Loads .env into the environment, whose own variables take precedence.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { parseEnv } from "node:util";

// A key is valid for one data directory, so another directory has its own file.
const file = `${process.env.DATA ?? "."}/.env`;
// Node 20 misreads the variable after a line of spaces. Trimming also removes a byte order mark.
const read = () => (existsSync(file) ? readFileSync(file, "utf8").split(/\r\n?|\n/).map((line) => line.trim()) : []);

/** The variables in the file. */
export const saved = /** @type {Record<string, string | undefined>} */ (parseEnv(read().join("\n")));
for (const [name, value] of Object.entries(saved)) process.env[name] ??= value;

/** Sets a variable in the file, and keeps the other lines. @param {string} name @param {string} value */
export function save(name, value) {
  const others = read().filter((line) => !line.startsWith(`${name}=`)).join("\n").trimEnd();
  writeFileSync(file, `${others}\n${name}=${value}\n`.trimStart(), { mode: 0o600 });
  saved[name] = value;
}
