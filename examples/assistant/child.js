import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

/**
 * Starts a program that ends together with this process. Resolves when it prints a matching line.
 * @param {string} program @param {string[]} args @param {RegExp} ready @returns {Promise<void>}
 */
export function startChild(program, args, ready) {
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"] });
  child.on("error", (error) => console.error(`Cannot start ${program}: ${error.message}. See the variables in README.md.`));
  child.on("close", (code) => process.exit(code === 0 ? 0 : 1));
  // Ctrl-C reaches the child too, and a second signal would cut its shutdown short.
  /** @type {NodeJS.Timeout | undefined} */
  let delayed;
  process.on("SIGINT", () => (delayed ??= setTimeout(() => child.kill(), 3_000)));
  for (const event of ["exit", "SIGTERM", "SIGHUP"]) process.on(event, () => delayed || child.killed || child.kill());
  return new Promise((resolve) => {
    createInterface(child.stdout).on("line", (line) => {
      console.log(line);
      if (ready.test(line)) resolve();
    });
  });
}
