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
  for (const event of ["exit", "SIGINT", "SIGTERM", "SIGHUP"]) process.on(event, () => child.killed || child.kill());
  return new Promise((resolve) => {
    createInterface(child.stdout).on("line", (line) => {
      console.log(line);
      if (ready.test(line)) resolve();
    });
  });
}
