// A log's search, line numbers, links and download.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, test } from "node:test";
import { until } from "../../node/until.mjs";
import { launch, openPage, shows } from "../chromium.mjs";
import { button, checkLooks, stepOf } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host;
before(async () => ([browser, host] = await Promise.all([launch(), startHost()])));
after(() => Promise.all([browser?.close(), host?.close()]));

const goTest = `package shop
import ("fmt"; "testing")
func TestPrices(t *testing.T) {
	for n := range 10000 {
		t.Run(fmt.Sprint("order_", n), func(t *testing.T) {
			if n%2500 == 1234 { t.Errorf("total = %d, want %d", n+1, n) }
		})
	}
}`;

const note = (page) => page.locator(".log-tools .note");
const numberOf = (page, line) => page.locator(`[data-line="${line}"]`);
const lines = (count) => Array.from({ length: count }, (_, i) => `line ${i + 1}\n`).join("");

const isInView = (locator) => locator.evaluate((element) => new Promise((resolve) => {
  new IntersectionObserver(([entry]) => resolve(entry.isIntersecting)).observe(element);
}));

async function showsLine(page, line, text) {
  await until(() => isInView(numberOf(page, line)), `line ${line} to be in view`);
  assert.equal(await numberOf(page, line).locator("..").textContent(), `${text}\n`);
}

async function download(page) {
  const [file] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
  return readFile(await file.path(), "utf8");
}

test("a shared go test of 20,000 lines leads to its first failure", async (t) => {
  const { c } = await host.team();
  const cwd = await mkdtemp(join(tmpdir(), "statuswire-shop-"));
  t.after(() => rm(cwd, { recursive: true }));
  await writeFile(join(cwd, "go.mod"), "module example.com/shop\ngo 1.22\n");
  await writeFile(join(cwd, "shop_test.go"), goTest);
  const args = ["exec", c, "--data", host.server.data, "--flush-timeout", "1m", "--share", "--", "go", "test", "-v", "-vet=off"];
  const { stdout, stderr } = await promisify(execFile)(process.env.STATUSWIRE_BIN, args, { cwd }).catch((failure) => failure);
  const printed = stdout.split("\n");
  assert.ok(printed.length > 20_000, stderr);
  const first = printed.findIndex((line) => line.includes("--- FAIL: TestPrices/")) + 1;

  const page = await openPage(t, browser, { url: /http\S+\/share#\S+/.exec(stderr)[0] });
  await button(page, "Find errors").waitFor();
  assert.equal(await page.title(), "Failed: go test");
  await shows(note(page), /^1 of 7$/);
  const summary = printed.findIndex((line) => line.startsWith("--- FAIL: TestPrices ")) + 1;
  await showsLine(page, summary, printed[summary - 1]);
  await page.getByRole("searchbox").fill("--- fail: TestPrices/");
  await shows(note(page), /^1 of 4$/);
  await showsLine(page, first, printed[first - 1]);
  await page.keyboard.press("Shift+Enter");
  await showsLine(page, first + 7_500, printed[first + 7_499]);
  await page.keyboard.press("Enter");
  await checkLooks(page, "go-test-search");
  await showsLine(page, first, printed[first - 1]);
  await page.getByRole("link", { name: `Line ${first}` }).press("Enter");

  const other = await openPage(t, browser, { url: await page.evaluate(() => location.href) });
  await showsLine(other, first, printed[first - 1]);
  await checkLooks(other, "go-test-line");
  await showsLine(other, first, printed[first - 1]);
  assert.ok((await download(other)) === stdout);
  await button(other, "Find errors").click();
  await shows(note(other), /^1 of 7$/);
  await button(other, "End").click();
  await showsLine(other, printed.length - 1, printed.at(-2));
});

test("a shared log goes to its first error when its run fails, unless it has none or the user has scrolled up", async (t) => {
  const { c, start } = await host.team();
  const open = async (run) => openPage(t, browser, { url: /http\S+\/share#\S+/.exec(await host.server.run("share", c, run))[0] });
  const workers = { broken: await start("broken"), silent: await start("silent") };
  await workers.broken.append("log", `${lines(300)}error: no such file\n${lines(300)}`);
  await workers.silent.append("log", lines(601));
  const [watching, reading, silent] = [await open("broken"), await open("broken"), await open("silent")];
  for (const page of [watching, reading, silent]) await until(() => isInView(numberOf(page, 601)), "the log's end");
  await reading.locator(".log").evaluate((box) => (box.scrollTop = 0));
  for (const worker of Object.values(workers)) await worker.end("failed");
  await showsLine(watching, 301, "error: no such file");
  for (const [page, line] of [[reading, 1], [silent, 601]]) {
    await page.locator(".log-tools .link").waitFor({ state: "attached" }); // the tools have loaded
    assert.equal(await note(page).textContent(), "");
    await showsLine(page, line, `line ${line}`);
  }
});

test("an application's page leaves a failed log at its end, and loads no tools", async (t) => {
  const { tag, start } = await host.team();
  const worker = await start("r");
  await worker.append("log", `error: no such file\n${lines(300)}`);
  await worker.end("failed");
  const requests = [];
  const record = (opened) => opened.on("request", (request) => requests.push(request.url()));
  const page = await openPage(t, browser, { url: host.page(tag('run="r"')), before: record });
  await button(page, "Find errors").waitFor();
  await showsLine(page, 301, "line 300");
  assert.doesNotMatch(requests.join(), /log-tools/);
});

test("search reads what is shown, and stays at its match while the log grows", async (t) => {
  const { tag, start } = await host.team();
  const worker = await start("r");
  const shown = `${lines(100)}<b>Größe (日本語)</b>\n`;
  await worker.append("log", `${lines(100)}größe (日本語)\r\u001b[?10y<b>Grö\u001b[31mße (日本語)\u001b[m</b>\n`);
  const page = await openPage(t, browser, { url: host.page(tag('run="r"')) });
  assert.equal(await download(page), shown);
  await page.getByRole("searchbox").fill("GRÖßE (日本");
  await shows(note(page), /^1 of 1$/);
  await worker.append("log", shown);
  await shows(note(page), /^1 of 2$/);
  assert.ok(await isInView(numberOf(page, 101)));
  await button(page, "Next match").click();
  await page.getByRole("link", { name: "Line 202" }).waitFor();
  assert.equal(await page.locator(".log").textContent(), shown + shown);
  await page.getByRole("searchbox").fill(".*");
  await shows(note(page), /^No matches$/);
});

test("a link opens a step of an older run, and knows its attempt", async (t) => {
  const { tag, start } = await host.team();
  await start("job & co");
  const step = await start("a/b #1", { parent: "job & co" });
  await step.append("log", lines(3_000));
  const page = await openPage(t, browser, { url: host.page(tag('limit="1" tail')) });
  await button(page, "a/b #1").click();
  await numberOf(page, 2_500).click();
  await start("newer");
  await page.reload();
  await showsLine(page, 2_500, "line 2500");
  await page.goto(page.url().replace(/2500$/, "7"));
  await showsLine(page, 7, "line 7");
  await start("a/b #1", { attempt: 2 });
  await step.publish("engine", lines(10), { append: "log", attempt: 2 });
  await page.reload();
  await shows(note(page), /no longer in the log/);
});

for (const [name, use] of [
  ["the search", (page) => page.getByRole("searchbox").fill("line 2").then(() => showsLine(page, 2, "line 2"))],
  ["Line numbers", (page) => button(page, "Line numbers").click().then(() => showsLine(page, 20_000, "line 4000"))],
  ["Download", async (page) => assert.ok((await download(page)) === lines(4_000).repeat(5))],
]) {
  test(`with tail, ${name} loads the whole log`, async (t) => {
    const { tag, start } = await host.team();
    const worker = await start("r");
    for (let n = 0; n < 5; n++) await worker.append("log", lines(4_000));
    const page = await openPage(t, browser, { url: host.page(tag('run="r" tail')) });
    await button(page, "Line numbers").waitFor();
    assert.equal(await page.locator(".line-number").count(), 0);
    await use(page);
  });
}

test("a failed step opens by itself, and a page keeps its route", async (t) => {
  const { tag, start } = await host.team();
  await start("r");
  const step = await start("Test", { parent: "r" });
  await step.append("log", lines(3));
  const url = `${host.page(tag('run="r"'))}#/jobs/r`;
  const page = await openPage(t, browser, { url });
  await stepOf(page, "Test").waitFor();
  await step.end("failed");
  await numberOf(page, 2).click();
  await page.reload();
  await showsLine(page, 3, "line 3");
  assert.equal(page.url(), url);
  await button(page, "Test").click();
  await page.locator(".log").waitFor({ state: "detached" });
});

test("a search that cannot be loaded says so", async (t) => {
  const { tag, start } = await host.team();
  await (await start("r")).append("log", lines(3));
  const block = (opened) => opened.route("**/*log-tools.js", (route) => route.abort());
  const page = await openPage(t, browser, { url: host.page(tag('run="r"')), before: block });
  await page.getByRole("searchbox").fill("line");
  await shows(note(page), /Reload the page/);
});
