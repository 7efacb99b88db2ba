// Chromium with the page open in it.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { findChromium, findHeadlessChromium } from "../node/find-chromium.mjs";
import { MAY_HANG, sleep, until } from "../node/until.mjs";

const quiet = [
  "--no-sandbox",
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

/** The server that all tests of a file share; those with servers of their own have none. */
export const http = process.env.STATUSWIRE_HTTP;

/** Set by `make check`, which leaves the costliest checks to `make test-browser`. */
export const isShort = Boolean(process.env.STATUSWIRE_SHORT);

export const launch = () => chromium.launch({ executablePath: findHeadlessChromium(), headless: true, args: quiet });

/**
 * A browser window whose tabs can be frozen, which Playwright's focus emulation prevents. It closes with the test.
 * This needs Playwright 1.65: later versions emulate the focus even with `noDefaults`.
 */
export async function launchFreezable(t) {
  const profile = await mkdtemp(join(tmpdir(), "statuswire-chromium-"));
  const child = spawn(findChromium(), [...quiet, "--headless", "--remote-debugging-port=0", `--user-data-dir=${profile}`, "about:blank"], { stdio: ["ignore", "ignore", "pipe"] });
  const exited = once(child, "exit");
  t.after(async () => {
    child.kill();
    await exited;
    await rm(profile, { recursive: true, maxRetries: 20, retryDelay: 100 });
  });
  let log = "";
  child.stderr.on("data", (text) => (log += text));
  const endpoint = () => /DevTools listening on (\S+)\n/.exec(log)?.[1];
  await until(endpoint, () => `Chromium to start; it printed ${log}`, MAY_HANG.timeout);
  return (await chromium.connectOverCDP(endpoint(), { noDefaults: true })).contexts()[0];
}

/** A window with cookies and storage of its own. */
export async function newContext(browser, options) {
  // Without a GPU, an endless animation keeps a core busy.
  const context = await browser.newContext({ reducedMotion: process.env.MOTION ?? "reduce", ...options });
  context.setDefaultTimeout(MAY_HANG.timeout);
  return context;
}

/** Tells a blocked script from a browser that has stopped drawing. Both make a click time out. */
function healthOf(page) {
  const drawn = page.evaluate(() => new Promise((resolve) => {
    requestAnimationFrame(() => resolve("the page responds"));
    setTimeout(resolve, 5_000, "scripts run, but no frame is drawn");
  }));
  return Promise.race([drawn.catch(String), sleep(10_000).then(() => "scripts are blocked, or far behind for lack of CPU time")]);
}

/**
 * Opens the page, or another address, in a window of its own; it closes with the test. A script error
 * or a breach of the Content-Security-Policy fails the test.
 */
export async function openPage(t, browser, { before, url = http, ...options } = {}) {
  if (!url) throw new Error("STATUSWIRE_HTTP is not set: run these tests by `make check-e2e`, which starts a server");
  const context = await newContext(browser, { viewport: { width: 1280, height: 900 }, ...options });
  const page = await context.newPage();
  const complaints = [];
  page.on("pageerror", (error) => complaints.push(String(error)));
  page.on("console", (message) => {
    if (/content.security.policy/i.test(message.text())) complaints.push(message.text());
  });
  t.after(async () => {
    if (!t.passed && !page.isClosed()) t.diagnostic(`${page.url()}: ${await healthOf(page)}`);
    await context.close();
    if (complaints.length > 0) throw new Error(`the page complains: ${complaints.join("; ")}`);
  });
  await before?.(page);
  await page.goto(url);
  return page;
}

export const entries = (page) => page.locator("#entries > li");
export const link = (page) => page.locator("#link-text");

/** Waits until an element's text matches; fails with what it was instead. */
export async function shows(locator, pattern, timeout = 90_000) {
  const end = Date.now() + timeout;
  let text = "";
  for (let pause = 25; Date.now() < end; pause = Math.min(pause + 5, 100)) {
    text = (await locator.allTextContents()).join("\n");
    if (pattern.test(text)) return;
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
  throw new Error(`waited ${timeout} ms for ${pattern}; it shows ${JSON.stringify(text)}`);
}

/**
 * Stops the time of a page that was opened with `page.clock.install()`, so that what it shows
 * for a moment can be looked at. `page.clock.runFor` and `resume` have it go on.
 */
export async function stopClock(page) {
  const now = await page.evaluate(() => Date.now());
  await page.clock.setFixedTime(now); // or it is past when the pause arrives, which is refused
  await page.clock.pauseAt(now);
  await page.clock.setSystemTime(now);
}

/** Watches a conversation as one of the demo's users. */
export async function watchAs(page, user, conversation) {
  await page.selectOption("#user", user);
  await page.fill("#conversation", conversation);
  await page.click("#watch");
}

/** Watches a conversation with a token, as who has no demo does. */
export async function watchWith(page, token, conversation) {
  await page.fill("#token", token);
  await page.fill("#conversation", conversation);
  await page.click("#watch");
}

/** Keeps a picture in the folder that STATUSWIRE_SHOTS names, if it names one. */
export async function takeShot(page, name) {
  const folder = process.env.STATUSWIRE_SHOTS;
  if (!folder) return;
  await mkdir(folder, { recursive: true });
  await page.screenshot({ path: join(folder, `${name}.png`) });
}
