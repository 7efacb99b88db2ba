// Starts Statuswire with its default limits, creates the back end's one key, and starts the back end.
import { execFileSync, spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const { STATUSWIRE_BIN: bin = "../../bin/statuswire", DATA: data = "data", PORT: port = "3000" } = process.env;
const [dir, config, key] = [`${data}/statuswire`, `${data}/statuswire.conf`, `${data}/backend.token`];
mkdirSync(data, { recursive: true, mode: 0o700 });
writeFileSync(config, `allowed_origins: ["http://127.0.0.1:${port}", "http://localhost:${port}"]\n`);
rmSync(`${dir}/endpoints.json`, { force: true });
const server = spawn(bin, ["serve", "--data", dir, "--config", config, "--http=127.0.0.1:0", "--nats-listen=127.0.0.1:0", "--log-level=warn"], { stdio: "inherit" });
server.on("exit", (code) => process.exit(code ?? 1));
for (const event of ["exit", "SIGINT", "SIGTERM"]) process.on(event, () => server.kill());
while (!existsSync(`${dir}/endpoints.json`)) await sleep(50);
if (!existsSync(key)) writeFileSync(key, execFileSync(bin, ["key", "create", "assistant", "--data", dir, "--role=service", "--bearer", "--manage-conversations", "--conversation=case-"]));
process.env.STATUSWIRE_URL = JSON.parse(readFileSync(`${dir}/endpoints.json`, "utf8")).http;
process.env.STATUSWIRE_TOKEN = readFileSync(key, "utf8");
process.env.STATUSWIRE_SECRET = readFileSync(`${dir}/keys/token.secret`, "utf8");
if (process.env.BACKEND_PYTHON) {
  const backEnd = spawn(process.env.BACKEND_PYTHON, ["python/main.py"], { stdio: "inherit" }).on("exit", (code) => process.exit(code ?? 1));
  process.on("exit", () => backEnd.kill());
} else await import("./server/main.js");
