// Builds and starts examples/assistant.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { root } from "../node/client/peers.mjs";
import { MAY_HANG, until } from "../node/until.mjs";

export const example = join(root, "examples", "assistant");
export const eventually = (holds, what = String(holds)) => until(holds, what, MAY_HANG.timeout);

/** Another stage may be serving dist, so each of its files is replaced in one step. */
export async function buildPage() {
  const { build } = await import(join(example, "node_modules", "vite", "dist", "node", "index.js"));
  const { output } = await build({ root: example, logLevel: "error", build: { write: false } });
  await mkdir(join(example, "dist", "assets"), { recursive: true });
  for (const { fileName, code, source } of output) {
    const file = join(example, "dist", fileName);
    await writeFile(`${file}.${process.pid}`, code ?? source);
    await rename(`${file}.${process.pid}`, file);
  }
}

/** The example's back end, or with start.js all of it. */
export class Application {
  #program;
  #env;
  #child;

  static async start(t, program, port, env = {}) {
    const application = Object.assign(new Application(), { url: `http://127.0.0.1:${port}/`, data: await mkdtemp(join(tmpdir(), "statuswire-assistant-")) });
    application.#program = program;
    application.#env = { ...process.env, MODEL: "", PORT: port, DATA: application.data, ...env };
    t.after(async () => {
      await application.kill("SIGTERM");
      await rm(application.data, { recursive: true });
    });
    await application.launch();
    return application;
  }

  async launch() {
    const interpreter = this.#program.endsWith(".py") ? process.env.BACKEND_PYTHON : process.execPath;
    const child = (this.#child = spawn(interpreter, [this.#program], { cwd: example, env: this.#env, stdio: ["ignore", "pipe", "inherit"] }));
    let printed = "";
    child.stdout.on("data", (text) => (printed += text));
    await eventually(() => (assert.equal(child.exitCode, null), printed.includes(this.url)));
  }

  async kill(signal = "SIGKILL") {
    if (this.#child.exitCode === null && this.#child.kill(signal)) await once(this.#child, "exit");
  }

  /** The ids of the tool calls that have run. */
  async refunds() {
    const lines = await readFile(join(this.data, "refunds.jsonl"), "utf8").catch(() => "");
    return lines.split("\n").filter(Boolean).map((line) => JSON.parse(line).toolCallId);
  }
}
