// A Redis server of a test's own, which stores nothing.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { freePort } from "../node/client/port.mjs";
import { until } from "../node/until.mjs";

export async function startRedis() {
  const connection = { host: "127.0.0.1", port: await freePort() };
  const child = spawn("redis-server", ["--bind", connection.host, "--port", `${connection.port}`, "--save", ""], { stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(child, "exit");
  let output = "";
  child.stdout.on("data", (text) => (output += text));
  await until(() => output.includes("Ready to accept connections"), () => `Redis; it printed ${output}`);
  return { connection, close: () => (child.kill("SIGKILL"), exited) };
}
