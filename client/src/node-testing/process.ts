// The process of a test's server, and its temporary directory.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { messageOf } from "../errors.ts";
import { poll } from "./poll.ts";

export interface Endpoints {
  readonly http: string;
  readonly ws: string;
}

const freePort = "127.0.0.1:0";
const shownLogLength = 2_000;

const running = new Set<ServerProcess>();

/** For servers that a test has not stopped. */
function discardAll(): void {
  for (const server of running) server.discard();
}

export class ServerProcess {
  readonly #binary: string;
  readonly #directory = mkdtempSync(join(tmpdir(), "statuswire-"));
  /** The application's own settings could point the commands at another server. */
  readonly #env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("STATUSWIRE_")));
  #child: ChildProcess | undefined;
  #ended: Promise<void> | undefined;
  /** How the process has ended. */
  #ending: string | undefined;

  constructor(binary: string) {
    this.#binary = binary;
    if (running.size === 0) process.on("exit", discardAll);
    running.add(this);
  }

  /** Resolves when the server is ready. Call `stop` also after a rejection. */
  async start(config: string): Promise<Endpoints> {
    const settings = `admin_http: "${freePort}"\nmetrics: "${freePort}"\n${config}\n`;
    writeFileSync(join(this.#directory, "statuswire.conf"), settings, { mode: 0o600 });
    const log = join(this.#directory, "log");
    this.#spawn(log);
    const endpoints = join(this.#directory, "data", "endpoints.json");
    const isReady = await poll(() => (this.#ending === undefined ? existsSync(endpoints) || undefined : false));
    if (isReady) return JSON.parse(readFileSync(endpoints, "utf8")) as Endpoints;
    const reason = this.#ending ?? "not ready after a minute";
    const output = readFileSync(log, "utf8").slice(-shownLogLength);
    throw new Error(`the test server ${this.#binary} did not start (${reason})\n${output}`.trim());
  }

  #spawn(log: string): void {
    const output = openSync(log, "w");
    try {
      const serve = ["serve", "--data=data", `--http=${freePort}`, `--nats-listen=${freePort}`];
      const child = spawn(this.#binary, serve, {
        cwd: this.#directory,
        env: this.#env,
        stdio: ["ignore", output, output],
      });
      child.unref(); // a test that forgets `stop` still ends
      this.#child = child;
      this.#ended = new Promise<string>((resolve) => {
        child.on("error", (error) => resolve(error.message));
        child.on("exit", (code, signal) => resolve(signal ?? `exit code ${code}`));
      }).then((ending) => void (this.#ending = ending));
    } finally {
      closeSync(output);
    }
  }

  /** Runs a command of the CLI against the server, and returns its output. */
  async command(...words: string[]): Promise<string> {
    const options = { cwd: this.#directory, env: this.#env };
    try {
      return (await promisify(execFile)(this.#binary, [...words, "--data=data"], options)).stdout.trim();
    } catch (error) {
      const reason = running.has(this) ? messageOf(error) : "it is stopped";
      throw new Error(`the test server did not run "statuswire ${words[0]}": ${reason}`, { cause: error });
    }
  }

  /** The data is deleted, so there is nothing for a graceful shutdown to save. */
  async stop(): Promise<void> {
    this.#child?.ref();
    this.#child?.kill("SIGKILL");
    await this.#ended;
    this.discard();
  }

  /** Like `stop`, but it does not wait for the process. */
  discard(): void {
    this.#child?.kill("SIGKILL");
    running.delete(this);
    if (running.size === 0) process.off("exit", discardAll);
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 });
  }
}
