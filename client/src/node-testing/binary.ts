// Finds the program `statuswire`, as the Python package's test server does.

import { accessSync, constants, statSync } from "node:fs";
import { basename, delimiter, resolve } from "node:path";

/** Returns an absolute path, because the server runs in another directory. A bare name is looked up on the PATH. */
export function findBinary(given: string | undefined): string {
  const { env, platform } = process;
  const name = given || env.STATUSWIRE_BIN || "statuswire";
  const directories = basename(name) === name ? (env.PATH ?? "").split(delimiter) : ["."];
  const files = platform === "win32" ? [`${name}.exe`, name] : [name];
  const found = directories.flatMap((directory) => files.map((file) => resolve(directory, file))).find(isProgram);
  if (found) return found;
  throw new Error(`cannot find the program ${name}: put statuswire on the PATH, or set STATUSWIRE_BIN to its path`);
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
