// Debian's Firefox and WebKitGTK, driven over WebDriver. Playwright drives only its own builds of them.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { root } from "../node/client/peers.mjs";
import { freePort } from "../node/client/port.mjs";
import { MAY_HANG, until } from "../node/until.mjs";

/** Firefox loads only the tests' pages, which need no name resolution. */
const quiet = {
  "network.dns.disabled": true,
  "network.captive-portal-service.enabled": false,
  "network.connectivity-service.enabled": false,
  "network.trr.mode": 5,
  "app.update.disabledForTesting": true,
  "app.normandy.enabled": false,
  "browser.region.network.url": "",
  "browser.safebrowsing.malware.enabled": false,
  "browser.safebrowsing.phishing.enabled": false,
  "datareporting.healthreport.uploadEnabled": false,
  "datareporting.policy.dataSubmissionEnabled": false,
  "dom.push.connection.enabled": false,
  "extensions.update.enabled": false,
  "media.gmp-manager.updateEnabled": false,
  "services.settings.server": "data:,#remote-settings-dummy/v1",
  "toolkit.telemetry.enabled": false,
};

function onPath(name) {
  const found = [join(root, ".tools", "gecko", "bin"), ...process.env.PATH.split(delimiter)].map((directory) => join(directory, name)).find(existsSync);
  if (found === undefined) throw new Error(`${name} is not installed: run these tests by \`make test-slow\``);
  return found;
}

/** By name: starts the driver with `start`, and returns the capabilities of its sessions. */
const drivers = {
  async Firefox(start, port) {
    start(onPath("geckodriver"), [`--port=${port}`, `--websocket-port=${await freePort()}`], { MOZ_REMOTE_SETTINGS_DEVTOOLS: "1" });
    return { "moz:firefoxOptions": { binary: onPath("firefox-esr"), args: ["-headless"], prefs: quiet } };
  },
  // It has no headless mode, and no background networking.
  async WebKit(start, port) {
    const screen = start(onPath("Xvfb"), ["-displayfd", "1", "-nolisten", "tcp", "-screen", "0", "1280x900x24"]);
    await until(() => screen.printed.includes("\n"), "Xvfb to start", MAY_HANG.timeout);
    const env = { DISPLAY: `:${screen.printed.trim()}`, WEBKIT_DISABLE_COMPOSITING_MODE: "1", NO_AT_BRIDGE: "1", GSETTINGS_BACKEND: "memory", DBUS_SESSION_BUS_ADDRESS: "disabled:" };
    start(onPath("WebKitWebDriver"), [`--port=${port}`], env);
    return {};
  },
};

export const engines = Object.keys(drivers);

/** A browser with a profile of its own. It closes with the test. */
export async function openBrowser(t, engine) {
  const home = await mkdtemp(join(tmpdir(), "statuswire-webdriver-"));
  const port = await freePort();
  const children = [];
  let session = "";
  const start = (program, args, env) => {
    // Each has a process group of its own, so that the browser ends with its driver.
    const child = spawn(program, args, { detached: true, env: { PATH: process.env.PATH, HOME: home, TMPDIR: home, ...env }, stdio: ["ignore", "pipe", "ignore"] });
    children.unshift(Object.assign(child, { printed: "", exited: once(child, "exit") }));
    child.stdout.on("data", (text) => (child.printed += text));
    return child;
  };
  const call = async (method, path, body) => {
    const response = await fetch(`http://127.0.0.1:${port}${session}${path}`, { method, headers: { "Content-Type": "application/json" }, body: JSON.stringify(body), signal: AbortSignal.timeout(MAY_HANG.timeout) });
    const { value } = await response.json();
    if (!response.ok) throw new Error(`${engine}: ${path}: ${value.error}: ${value.message}`);
    return value;
  };
  t.after(async () => {
    if (session) await call("DELETE", "").catch(() => {});
    for (const child of children) if (child.exitCode === null && process.kill(-child.pid)) await child.exited;
    await rm(home, { recursive: true, maxRetries: 20, retryDelay: 100 });
  });
  const capabilities = await drivers[engine](start, port);
  await until(() => call("GET", "/status").then(({ ready }) => ready, () => false), `the driver of ${engine} to start`, MAY_HANG.timeout);
  session = `/session/${(await call("POST", "/session", { capabilities: { alwaysMatch: capabilities } })).sessionId}`;

  let current = await call("GET", "/window");
  let isUsed = false;
  return {
    async open(url) {
      const handle = isUsed ? (await call("POST", "/window/new", { type: "window" })).handle : current;
      isUsed = true;
      const tab = new Tab(async (...request) => {
        if (current !== handle) await call("POST", "/window", { handle: (current = handle) });
        return call(...request);
      });
      await tab.goto(url);
      return tab;
    },
  };
}

/** The tabs of a browser take one command at a time. */
class Tab {
  #call;

  constructor(call) {
    this.#call = call;
  }

  goto = (url) => this.#call("POST", "/url", { url });
  reload = () => this.#call("POST", "/refresh", {});
  back = () => this.#call("POST", "/back", {});
  evaluate = (script, ...args) => this.#call("POST", "/execute/sync", { script: `return (${script})(...arguments)`, args });
  text = (selector) => this.evaluate((all) => [...document.querySelectorAll(all)].map(({ textContent }) => textContent).join("\n"), selector);

  async shows(selector, pattern) {
    let text;
    // A script fails while the page navigates.
    await until(async () => pattern.test((text = await this.text(selector).catch(String))), () => `${pattern} in ${selector}; it shows ${text}`, MAY_HANG.timeout / 2);
  }

  async #find(xpath) {
    let found;
    await until(async () => ([found] = await this.#call("POST", "/elements", { using: "xpath", value: xpath })).length > 0, xpath, MAY_HANG.timeout / 2);
    return `/element/${Object.values(found)[0]}`;
  }

  async press(name) {
    await this.#call("POST", `${await this.#find(`//button[.="${name}" and not(@aria-disabled="true")]`)}/click`, {});
  }

  async type(label, text) {
    await this.#call("POST", `${await this.#find(`//*[@aria-label="${label}"]`)}/value`, { text });
  }
}
