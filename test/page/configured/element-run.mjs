// What <statuswire-run> shows of a run besides its text, and how it fits into a real page.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, describe, test } from "node:test";
import { until } from "../../node/until.mjs";
import { launch, openPage, shows, stopClock } from "../chromium.mjs";
import { button, checkLooks, notice, stateOf, stepOf } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host;
before(async () => ([browser, host] = await Promise.all([launch(), startHost()])));
after(() => Promise.all([browser?.close(), host?.close()]));

const open = (t, content, options) => openPage(t, browser, { url: host.page(content), locale: "en-US", ...options });
const statuses = (within) => within.locator(".status > :nth-child(2)");
const missing = (within) => within.getByText("Some activity may be missing.").filter({ visible: true });

describe("the element", { concurrency: 2 }, () => {
  test("an agent's statuses are in order, and its approval shows only what is for display", async (t) => {
    const { member, tag, start } = await host.team();
    const [agent, other] = [await start("r", { title: "Refund the late orders" }), await start("other")];
    await agent.publish("engine", "Planning the refunds");
    await agent.publish("tool", "search_orders found 2 late orders", { metadata: { key: "internal" } });
    const page = await open(t, tag('run="r" markdown details="Reason absent"', member));
    await shows(statuses(page), /^Planning.*\nsearch_orders.*$/);
    await other.publish("tool", "another run's");
    await agent.publish("error", "The carrier did not reply; trying again");
    await agent.append("answer", "**Two orders** arrived more than a week late:\n\n| Order | Delay | Total |\n|---|---|--:|\n| A-1041 | 9 days | €120.00 |\n| A-1044 | 8 days | €62.40 |\n\nThe [refund policy](/policy) covers both, so I will call `refund_orders`.");
    await agent.publish("info", "A refund above €100 needs approval");
    const metadata = { statuswire_details: { Orders: ["A-1041", "A-1044"], Amount: "€182.40" }, Reason: "Late delivery", details: "internal", display: "internal" };
    await agent.ask("q", "Run refund_orders?", ["Approve", "Reject"], { metadata, approvers: [member] });
    const all = /^Planning.*\nsearch_orders.*\nThe carrier.*\nA refund.*$/;
    await shows(statuses(page), all);
    await shows(page.locator(".details"), /^OrdersA-1041\nA-1044Amount€182.40ReasonLate delivery$/);
    await shows(page.locator(".deadline"), /^Expires .*\d:\d\d/);
    assert.doesNotMatch(await page.locator("article").innerHTML(), /internal/);
    await page.locator("statuswire-run").evaluate((element) => void (element.userName = () => "Bo Lindgren"));
    await shows(page.locator(".question"), /Only Bo Lindgren may answer/);
    await button(page, "Approve").click({ trial: true });
    await checkLooks(page, "agent");
    await button(page, "Approve").click();
    await shows(page.locator(".question"), /Bo Lindgren answered: Approve$/);
    await agent.end("completed");
    await page.reload();
    await shows(statuses(page), all);
    assert.equal(await missing(page).count(), 0);
  });

  test("an approval shows every digit of an id, live and after a reload", async (t) => {
    const { tag, member, start } = await host.team();
    const job = await start("r");
    const page = await open(t, tag('run="r"', member));
    await shows(stateOf(page.locator("article")), /Running/);
    const order = JSON.rawJSON("1234567890123456789");
    await job.ask("q", "Refund?", ["Yes"], { metadata: { statuswire_details: { Order: order } } });
    await shows(page.locator(".details"), /^Order1234567890123456789$/);
    await page.reload();
    await shows(page.locator(".details"), /^Order1234567890123456789$/);
  });

  test("statuses are bounded, and a busy conversation does not hide those of an old run", async (t) => {
    const { tag, start } = await host.team();
    const old = await start("old");
    await old.publish("tool", "early");
    await old.end("completed");
    const [quiet, busy] = [await start("quiet"), await start("busy")];
    await quiet.publish("tool", "first");
    for (let n = 0; n < 750; n++) await busy.publish(n % 2 ? "tool" : "info", `${n}`);
    await quiet.publish("tool", "last");
    const page = await open(t, ["old", "quiet", "busy"].map((id) => tag(`id="${id}" run="${id}"`)).join(""));
    await shows(statuses(page.locator("#old")), /^early$/);
    await shows(statuses(page.locator("#quiet")), /^first\nlast$/);
    await shows(statuses(page.locator("#busy")), /^742\n(\d+\n){6}749$/);
    await button(page, "Show earlier activity").click();
    await shows(statuses(page.locator("#busy")), /^550\n(\d+\n){198}749$/);
    for (const id of ["#quiet", "#busy"]) await missing(page.locator(id)).waitFor();
    assert.equal(await missing(page.locator("#old")).count(), 0);
  });

  test("it says when retention has removed statuses", async (t) => {
    const own = await startHost("retention { max_per_subject: 3 }\n");
    t.after(() => own.close());
    const { tag, start } = await own.team();
    const worker = await start("r");
    for (const text of "abcde") await worker.publish("tool", text);
    const page = await openPage(t, browser, { url: own.page(tag('run="r"')) });
    await shows(statuses(page), /^c\nd\ne$/);
    await missing(page).waitFor();
  });

  test("a list of runs with statuses stays within the default limits", async (t) => {
    const { tag, start } = await host.team();
    const errors = [];
    const record = ({ payload }) => /-ERR|Nats-Service-Error/.test(String(payload)) && errors.push(String(payload));
    const page = await open(t, tag(), { before: (opened) => opened.on("websocket", (socket) => socket.on("framereceived", record)) });
    for (let n = 0; n < 45; n++) {
      const worker = await start(`r${n}`);
      await worker.publish("tool", `call ${n}`);
      await shows(statuses(page.locator("article").first()), new RegExp(`^call ${n}$`));
      if (n < 35) await worker.end("completed");
    }
    await page.reload();
    await shows(statuses(page), /^(call \d+\n){9}call 35$/);
    assert.deepEqual(errors, []);
  });

  test("an export shows its times, follows its steps, and offers its file", async (t) => {
    const { tag, start } = await host.team();
    await start("r", { title: "Export the orders", queued: true });
    const page = await open(t, tag('run="r"'));
    const times = page.locator(".run > .times");
    await shows(times, /^([2-9]|\d\d)s in the queue$/);
    const job = await start("r");
    await shows(times, /^Started .*\d:\d\d.* so far · \d.* in the queue$/);
    for (const id of ["Count the rows", "Write the file", "Copy the invoices", "Upload"]) await start(id, { parent: "r", queued: true });
    await (await start("Count the rows")).end("completed");
    await (await start("Write the file")).publish("progress", "Writing rows", { metadata: { step: 602, total_steps: 1204 } });
    await (await start("Copy the invoices")).send({ op: "release", error: "the archive is busy", retry_in: "10m" });
    await shows(stepOf(page, "Copy the invoices"), /Queued for a retry.*Next try in \d+m.*Error: the archive is busy/);
    await shows(stepOf(page, "Count the rows").locator(".times"), /^<?\d+s$/);
    await shows(page.locator(".run"), /1 Completed · 1 Running · 2 Queued/);
    await until(() => page.getByRole("progressbar").first().evaluate(({ position }) => position === 1.5 / 4), "the bar to include half a step");
    await checkLooks(page, "export");
    for (const id of ["Write the file", "Copy the invoices", "Upload"]) await (await start(id)).end("completed");
    await job.end("completed", { result: { link: { url: "/orders.csv", text: "Download orders.csv" }, rows: 1204 } });
    assert.equal(await page.getByRole("link", { name: "Download orders.csv" }).getAttribute("href"), `${host.origin}/orders.csv`);
    await shows(page.locator(".outcome:visible"), /^Result: rows: 1204$/);
    await shows(times, /^Started .* · Took .* in the queue$/);
    await checkLooks(page, "export-done");
  });

  test("collapsed steps of a long job say that they wait for a retry", async (t) => {
    const { tag, start } = await host.team();
    await start("r");
    const page = await open(t, tag('run="r"'));
    for (let n = 0; n < 25; n++) await (await start(`s${n}`, { parent: "r" })).send({ op: "release", ...(n > 0 && { error: "busy" }) });
    await shows(stateOf(page.locator(".step")), /^Queued(\nQueued for a retry){24}$/);
    await page.reload();
    await shows(stateOf(page.locator(".step")), /^Queued(\nQueued for a retry){24}$/);
  });

  test("a result links only to the web, and an exit code is not JSON", async (t) => {
    const { tag, start } = await host.team();
    const results = [{ exit_code: 0 }, { exit_code: 3, output_incomplete: true }, { link: " java\nscript:void 0" }, { link: { url: "data:,x" } }, { link: host.server.http }];
    for (const [i, result] of results.entries()) await (await start(`r${i}`)).end("completed", { result });
    const page = await open(t, results.map((_, i) => tag(`run="r${i}"`)).join(""));
    await shows(page.locator(".state"), /^(Completed\n?){5}$/);
    await shows(page.locator(".outcome"), /^\nExit code 3. Some output is missing.\nResult: link: +java\nscript.*\nResult: link: .*data.*\n$/);
    assert.deepEqual(await page.getByRole("link").evaluateAll((links) => links.map(({ text, rel }) => [text, rel])), [["Open the result", "noreferrer"]]);
  });

  test("a page adds its own action to a list", async (t) => {
    const { tag, start } = await host.team();
    await (await start("Build the site")).end("completed", { result: { exit_code: 0 } });
    await (await start("Send the newsletter")).end("cancelled");
    await (await start("Import contacts")).end("failed", { error: "row 17 has no address" });
    await (await start("Sync the calendar")).send({ op: "release", error: "too many requests", retry_in: "5m" });
    await (await start("Resize the photos")).publish("progress", "Resizing", { metadata: { step: 3, total_steps: 10 } });
    await start("Export the orders", { queued: true });
    const page = await open(t, tag('run-url="/jobs/{run}"'));
    await page.locator("statuswire-run").evaluate((element) => {
      const retry = (id) => new Promise((_, reject) => (window.refuse = () => reject(new Error(`cannot retry ${id}`))));
      element.actions = ({ id, state }) => (state === "failed" ? [{ label: "Retry", onClick: () => retry(id) }] : []);
    });
    await button(page, "Retry").click({ trial: true });
    await checkLooks(page, "runs");
    await button(page, "Retry").click();
    assert.equal(await button(page, "Retry").getAttribute("aria-disabled"), "true");
    await page.evaluate(() => window.refuse());
    await shows(page.getByRole("alert"), /^Cannot retry Import contacts\.$/);
    await start("Import contacts", { attempt: 2 });
    await button(page, "Retry").waitFor({ state: "detached" });
  });

  for (const source of ["script", "package"]) {
    test(`the ${source} loads Markdown on request, and neither runs HTML nor fetches images`, async (t) => {
      const { tag, start } = await host.team();
      const worker = await start("r");
      await worker.append("log", "**log**");
      await worker.append("answer", "<img src=/raw.png> &copy; [bad](javascript:void(0)) ![chart](/chart.png) setup.py\n\n3. three\n\n```\n<b>\n```\n**bo");
      const requests = [];
      const serve = async (route) => route.fulfill({ contentType: "text/javascript", body: await readFile(`../../client/dist/${route.request().url().split("/client/")[1]}`) });
      const page = await openPage(t, browser, {
        url: host.page(tag(`run="r" server="${host.server.http}"`), source === "package" ? { script: "/client/element.js" } : {}),
        before: (opened) => opened.on("request", (request) => requests.push(request.url())).route("**/client/**", serve),
      });
      await shows(page.locator(".text"), /&copy;/);
      assert.doesNotMatch(requests.join(), /markdown-parser/);
      await page.locator("statuswire-run").evaluate((element) => (element.markdown = true));
      await shows(page.locator(".markdown > *"), /^<img src=\/raw.png> © \[bad\].* chart setup.py\nthree\n<b>\n\n\*\*bo$/);
      const first = await page.locator(".markdown p").first().elementHandle();
      await worker.append("answer", "ld**");
      await shows(page.locator("strong"), /^bold$/);
      assert.ok(await first.evaluate(({ isConnected }) => isConnected), "an unchanged block stays");
      assert.deepEqual([await page.getByRole("link").allTextContents(), await page.locator("img, b").count()], [["chart"], 0]);
      assert.doesNotMatch(requests.join(), /\.png/);
    });
  }

  test("text stays plain if the Markdown parser cannot be loaded", async (t) => {
    const { tag, start } = await host.team();
    await (await start("r")).append("answer", "**bold**");
    const page = await open(t, tag('run="r" markdown'), { before: (opened) => opened.route("**/*markdown-parser.js*", (route) => route.abort()) });
    await shows(page.locator(".text"), /^\*\*bold\*\*$/);
  });

  test("a moved element keeps its place and its state", async (t) => {
    const { tag, start } = await host.team();
    const job = await start("r");
    await (await start("s", { parent: "r" })).append("log", "line\n".repeat(200));
    await job.append("output", "line\n".repeat(200));
    await job.ask("q", "Name?");
    const page = await open(t, tag('run="r"'), { before: (opened) => opened.clock.install() });
    await button(page, "s").click();
    const [read, followed] = ["log", "output"].map((part) => page.getByRole("group", { name: `Text of ${part}` }));
    const isAtEnd = (log) => log.evaluate((box) => box.scrollTop > 0 && box.scrollHeight - box.scrollTop - box.clientHeight < 8);
    await until(() => isAtEnd(read), "the log to show its end");
    await read.evaluate((box) => new Promise((resolve) => {
      box.addEventListener("scroll", resolve);
      box.scrollTop = 100;
    }));
    await page.getByRole("textbox").fill("A");
    const element = await page.locator("statuswire-run").elementHandle();
    await stopClock(page);
    for (const isRemovedFirst of [false, true]) {
      if (isRemovedFirst) await element.evaluate((moved) => moved.remove());
      await page.clock.runFor(500);
      await element.evaluate((moved) => document.querySelector("main").prepend(moved));
      await page.keyboard.type("n");
      assert.deepEqual([await read.evaluate((box) => box.scrollTop), await isAtEnd(followed)], [100, true]);
    }
    await page.clock.resume();
    await button(page, "Send").click();
    await shows(page.locator(".question"), /answered: Ann$/);
  });

  test("it fits a right-to-left page that has a shortcut and sets properties before the script loads", async (t) => {
    const { owner, c, start } = await host.team();
    const worker = await start("r");
    await worker.publish("progress", "Rows", { metadata: { step: 3, total_steps: 10 } });
    await worker.ask("q", "Path?");
    const page = await openPage(t, browser, { url: host.page('<input type="search"><statuswire-run dir="rtl"></statuswire-run>', { script: "/none.js" }) });
    await page.evaluate(async ([script, properties]) => {
      addEventListener("keydown", ({ key, target }) => key === "/" && !target.matches("input") && document.querySelector("input").focus());
      Object.assign(document.querySelector("statuswire-run"), properties, { userName: () => "Ann" });
      await import(script);
    }, [`${host.server.http}/statuswire.js`, { conversation: c, run: "r", tokenUrl: `/token?${owner}`, labels: { send: "Go" } }]);
    await page.getByRole("textbox").pressSequentially("a/b");
    await button(page, "Go").click();
    await shows(page.locator(".question"), /Ann answered: a\/b$/);
    const [step, total] = await page.getByText("3 of 10").evaluate(({ firstChild }) => [0, 5].map((offset) => {
      const range = new Range();
      range.setStart(firstChild, offset);
      range.setEnd(firstChild, offset + 1);
      return range.getBoundingClientRect().x;
    }));
    assert.ok(step < total, "the count reads from left to right");
  });

  test("a redirect to a login on another origin means that nobody is signed in", async (t) => {
    const { c } = await host.team();
    host.routes.set("/sso", [302, "", { Location: `${host.server.http}/login` }]);
    const page = await open(t, `<statuswire-run conversation="${c}" token-url="/sso"></statuswire-run>`);
    await shows(notice(page), /^You are not signed in/);
  });
});
