// Starts Statuswire, creates the back end's key unless .env has it, and starts the back end.
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { startChild } from "./child.js";
import { save, saved } from "./env.js";

const { STATUSWIRE_BIN: bin = "statuswire", DATA: data = "data", PORT: port, BACKEND_PYTHON: python } = process.env;
const config = port ? `${data}/with-port.conf` : "statuswire.conf";
mkdirSync(data, { recursive: true, mode: 0o700 });
if (port) writeFileSync(config, readFileSync("statuswire.conf", "utf8").replaceAll(':3000"', `:${port}"`), { mode: 0o600 });
for (const name of Object.keys(process.env)) if (name.startsWith("STATUSWIRE_") && !(name in saved)) delete process.env[name]; // meant for another server
await startChild(bin, ["serve", "--data", data, "--config", config, "--nats-listen=127.0.0.1:0", "--log-level=warn"], /^ready$/);

/** @param {string[]} args */
const key = (...args) => execFileSync(bin, ["key", ...args, "--data", data], { encoding: "utf8", stdio: "pipe" }).trim();
if (!/^assistant /m.test(key("list"))) save("STATUSWIRE_TOKEN", key("create", "assistant", "--role=service", "--bearer", "--manage-conversations", "--conversation=case-"));
if (!saved.STATUSWIRE_TOKEN) save("STATUSWIRE_TOKEN", key("rotate", "assistant"));
process.env.STATUSWIRE_TOKEN = saved.STATUSWIRE_TOKEN;
process.env.STATUSWIRE_URL = JSON.parse(readFileSync(`${data}/endpoints.json`, "utf8")).http;
process.env.STATUSWIRE_SECRET = readFileSync(`${data}/keys/token.secret`, "utf8");
await (python ? startChild(python, ["python/main.py"], /^Open /) : import("./server/main.js"));
