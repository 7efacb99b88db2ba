// The page of a read-only link.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, request as httpRequest } from "node:http";
import { connect } from "node:net";
import { pipeline } from "node:stream";
import { after, before, test } from "node:test";
import { until } from "../../node/until.mjs";
import { launch, openPage, shows } from "../chromium.mjs";
import { button, checkLooks, notice, stateOf, stepOf } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host;
before(async () => ([browser, host] = await Promise.all([launch(), startHost()])));
after(() => Promise.all([browser?.close(), host?.close()]));

const e = "\u001b";
const urlIn = (output) => /http\S+\/share#\S+/.exec(output)?.[0];
const share = async (...args) => urlIn(await host.server.run("share", ...args));

async function showsOnly(page, problem) {
  await shows(page.locator("#problem"), problem);
  assert.equal(await page.locator("statuswire-run").count(), 0);
}

test("a shared build fills the window, and disappears when its link is revoked", async (t) => {
  const { c } = await host.team();
  const build = spawn(process.env.STATUSWIRE_BIN, ["exec", c, "--data", host.server.data, "--title", "Build and push shop:1.8", "--share", "--", "cat"], { stdio: ["pipe", "ignore", "pipe"] });
  const exited = once(build, "exit");
  t.after(() => build.stdin.end() && exited);
  let printed = "";
  build.stderr.on("data", (text) => (printed += text));
  await until(() => urlIn(printed) && /--revoke \S+\s/.test(printed), () => `the link; exec printed ${printed}`);
  const url = urlIn(printed);
  for (let n = 1; n <= 120; n++) build.stdin.write(`${e}[32mok${e}[0m  example.com/shop/module${n}\t${(n % 17) / 10}s\n`);
  build.stdin.write(`${e}[1;34m==> Pushing shop:1.8${e}[0m\napp: Waiting\nassets: Waiting\n`);
  const sent = [];
  const record = (page) => page.on("request", (request) => sent.push([request.url(), request.headers()])).on("websocket", (socket) => sent.push(socket.url()));
  const page = await openPage(t, browser, { url, before: record });
  const log = page.locator(".log");
  await shows(log, /assets: Waiting\n$/);
  build.stdin.write(`${e}[2A${e}[2K\rapp: Pushed\n${e}[2Kassets: ${e}[33mPushing 41 MB${e}[0m\n`);
  await shows(log, /1\.8\napp: Pushed\nassets: Pushing 41 MB\n$/);
  await button(page, "Download").waitFor();
  assert.deepEqual([await page.title(), await page.getByRole("button").allTextContents()], ["Running: Build and push shop:1.8", ["Download"]]);
  const fillsWindow = () => log.evaluate((box) => box.clientHeight > 0.75 * innerHeight && box.scrollHeight - box.scrollTop - box.clientHeight < 8 && document.documentElement.scrollHeight <= innerHeight);
  await until(fillsWindow, "the log to fill the window");
  await checkLooks(page, "shared-build");
  await until(fillsWindow, "the log to fill a phone's window");
  assert.ok(!JSON.stringify([sent, await page.evaluate(() => [{ ...localStorage }, { ...sessionStorage }, document.cookie])]).includes(url.split(".").at(-1)));

  const revokedAt = performance.now();
  await Promise.all([host.server.run("share", c, "--revoke", /--revoke (\S+)/.exec(printed)[1]), showsOnly(page, /has been revoked/)]);
  t.diagnostic(`the page stopped within ${Math.round(performance.now() - revokedAt)} ms of the command's start`);
  await page.reload();
  await showsOnly(page, /has been revoked/);
  await checkLooks(page, "shared-revoked");
});

test("a link without a run lists the runs, and offers no answer", async (t) => {
  const { c, start } = await host.team();
  await (await start("a", { title: "Test" })).end("completed");
  await (await start("b", { title: "Deploy" })).ask("q", "Go on?", ["Yes"]);
  const page = await openPage(t, browser, { url: await share(c) });
  await shows(page.locator("article"), /^Deploy.*You may not answer.*\nTest/);
  assert.equal(await button(page, "Yes").or(button(page, "Cancel")).count(), 0);
  await checkLooks(page, "shared-list");
  await Promise.all([page.waitForEvent("load"), page.getByRole("link", { name: "Open" }).last().click()]);
  await shows(page.locator("article"), /^TestCompleted.*$/);
});

test("a link to a run shows its steps and questions, and no other run", async (t) => {
  const { c, start } = await host.team();
  const [payroll, build] = [await start("payroll", { title: "Payroll" }), await start("build", { title: "Build" })];
  const url = await share(c, "build");
  const page = await openPage(t, browser, { url });
  await shows(page.locator("article"), /^Build/);
  const step = await start("Test", { parent: "build" });
  await button(page, "Test").click();
  const log = stepOf(page, "Test").locator(".log");
  for (const line of ["one", "two"]) {
    await payroll.append("log", "Payroll\n");
    await step.append("log", `${line}\n`);
    await shows(log, new RegExp(`${line}\\n$`));
  }
  await step.end("failed"); // it then opens by itself
  await payroll.ask("q", "Payroll?", ["Yes"]);
  await build.ask("q", "Go on?", ["Yes"]);
  await shows(page.locator("article").first(), /Go on\?/);
  await page.reload();
  await shows(page.locator("article").first(), /Go on\?/);
  await shows(log, /^one\ntwo\n$/);

  await page.goto("about:blank");
  await page.goto(url.replace("&run=build", ""));
  await shows(page.locator("article").first(), /^Build/);
  assert.equal(await page.getByText("Payroll").count(), 0);
  await page.goto("about:blank");
  await page.goto(url.replace("&run=build", "&run=payroll"));
  await shows(notice(page), /has not started, or no longer exists/);
});

test("a path of the application is shown as text, and a whole address as a link", async (t) => {
  const { c, start } = await host.team();
  const address = `${host.origin}/exports/7.csv`;
  for (const [id, url] of [["path", "/exports/7.csv"], ["address", address]]) {
    const worker = await start(id);
    await worker.append("answer", `See [the rows](${url}).`);
    await worker.end("completed", { result: { link: { url, text: "Download the export" } } });
    const page = await openPage(t, browser, { url: await share(c, id) });
    await shows(page.locator(".markdown p"), /the rows/);
    await shows(page.locator("article"), id === "path" ? /link: \/exports\/7\.csv/ : /Download the export/);
    await checkLooks(page, `shared-${id}`);
    const links = await page.locator("article").getByRole("link").evaluateAll((all) => all.map(({ href }) => href));
    assert.deepEqual(links, id === "path" ? [] : [address, address]);
  }
});

test("a path stays a link if a proxy sends it to the application", async (t) => {
  const { c, start } = await host.team();
  const { hostname, port } = new URL(host.server.http);
  const requests = [];
  const proxy = createServer((request, response) => {
    if (request.url.startsWith("/exports/")) {
      requests.push([request.method, request.url]);
      return response.end("id,total");
    }
    const options = { hostname, port, method: request.method, path: request.url, headers: request.headers };
    request.pipe(httpRequest(options, (reply) => reply.pipe(response.writeHead(reply.statusCode, reply.headers))));
  });
  proxy.on("upgrade", (request, socket) => {
    const server = connect(port, hostname);
    const headers = Object.entries(request.headers).map(([name, value]) => `${name}: ${value}\r\n`);
    server.write(`GET ${request.url} HTTP/1.1\r\n${headers.join("")}\r\n`);
    pipeline(socket, server, socket, () => {});
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close().closeAllConnections());
  const origin = `http://127.0.0.1:${proxy.address().port}`;

  const worker = await start("export");
  await worker.append("answer", "See [the rows](/exports/7.csv) and [the rest](/elsewhere), or [all](/v1/exports/7.csv).");
  await worker.end("completed", { result: { link: { url: "/exports/7.csv?key=once", text: "Download the export" } } });
  const page = await openPage(t, browser, { url: (await share(c, "export")).replace(host.server.http, origin) });
  await shows(page.locator("article"), /Download the export/);
  const links = () => page.locator("article").getByRole("link").evaluateAll((all) => all.map(({ href }) => href));
  await until(async () => (await page.locator(".markdown p").count()) === 1 && (await links()).length === 2, "two links");
  assert.deepEqual(await links(), [`${origin}/exports/7.csv`, `${origin}/exports/7.csv?key=once`]);
  await until(() => requests.length > 0, "the probe");
  assert.deepEqual(requests, [["OPTIONS", "/exports/7.csv"]]);
});

test("a deleted conversation ends the pages of its links", async (t) => {
  const { c, start } = await host.team();
  await (await start("r")).end("completed");
  const pages = [await openPage(t, browser, { url: await share(c, "r") }), await openPage(t, browser, { url: await share(c) })];
  for (const page of pages) await shows(stateOf(page.locator("article")), /Completed/);
  await host.server.run("conversation", "delete", c);
  for (const page of pages) {
    await showsOnly(page, /has been deleted/);
    await page.reload();
    await showsOnly(page, /has been deleted/);
  }
});

test("a link that has expired, is cut or names no run says so", async (t) => {
  const { c } = await host.team();
  const page = await openPage(t, browser, { url: await share(c, "--expires-in", "3s") });
  await showsOnly(page, /has expired/);
  await page.reload();
  await showsOnly(page, /has expired/);
  const url = await share(c, "r");
  for (const end of [-1, url.lastIndexOf("."), -70, url.indexOf("&"), url.indexOf("#")]) {
    await page.goto("about:blank");
    await page.goto(url.slice(0, end));
    await showsOnly(page, /is incomplete/);
  }
  await page.goto("about:blank");
  await page.goto(url);
  await shows(notice(page), /has not started, or no longer exists/);
});
