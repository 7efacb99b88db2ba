// <statuswire-run> in a page of another origin, under a strict Content-Security-Policy.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, describe, test } from "node:test";
import { until } from "../../node/until.mjs";
import { startRun } from "../../node/worker.mjs";
import { launch, newContext, openPage, shows } from "../chromium.mjs";
import { button, checkLooks, notice, stateOf, stepOf } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host;
before(async () => ([browser, host] = await Promise.all([launch(), startHost('cookie: "session"\n')])));
after(() => Promise.all([browser?.close(), host?.close()]));

const markup = `<img src=x onerror="document.title='owned'">`;

/** Opens a page that records its sockets, and the element's events except changes. */
async function open(t, content, from = host) {
  const sockets = [];
  const record = async (page) => {
    page.on("websocket", (socket) => sockets.push(socket));
    await page.addInitScript(() => {
      window.events = [];
      for (const type of ["end", "question", "cancel", "answer", "error"]) {
        document.addEventListener(`statuswire-${type}`, ({ detail: { run, question, value, initial, error } }) =>
          window.events.push([type, run?.id, type === "end" && run.state, initial && "initial", question?.id, value, error?.message].filter(Boolean).join(" ")));
      }
    });
  };
  const page = await openPage(t, browser, { url: from.page(content), before: record });
  return { page, sockets, events: () => page.evaluate(() => window.events), card: page.locator("article.run") };
}

describe("the element", { concurrency: 2 }, () => {
  test("a job shows its retries, but not the attempts that follow a wait", async (t) => {
    const { tag, start } = await host.team();
    const { page, card } = await open(t, tag('run="j"'));
    const head = card.locator("> .head");
    const take = (id, worker, more) => start(id, { job: true, attempt: "next", worker, ...more });
    const job = await take("j", "a");
    await job.ask("q", "Go?", ["yes"]);
    await job.send({ op: "release" });
    await button(card, "yes").click();
    await shows(stateOf(card), /^Queued$/);
    await take("j", "b");
    await shows(head, /^jRunningCancel$/);

    const step = await take("s", "c", { parent: "j" });
    await shows(stepOf(page, "s"), /^sRunning/);
    await step.send({ op: "release" });
    await take("s", "d");
    await step.send({ op: "release", attempt: 2, error: "boom" });
    await job.send({ op: "release", attempt: 2, error: "boom", retry_in: "1h" });
    await shows(card, /^jQueued for a retryCancel.*answered: yes.*Error: boom/);
    await button(head, "Cancel").waitFor();
    await checkLooks(page, "retry");

    await take("j", "e", { timeout: "100ms" });
    await take("s", "f");
    await step.end("completed", { attempt: 3 });
    await shows(head, /^jTimed outAttempt 2/);
    await job.end("completed", { attempt: 3 });
    await shows(card, /^jCompletedAttempt 2.*sCompletedAttempt 2.*answered: yesAttempt 1 failed\. Error: boom(?!.*boom)/);
  });

  test("a job is queued, runs its steps, and is approved by the one who may", async (t) => {
    const { owner, member, tag, start } = await host.team();
    const [mine, theirs] = await Promise.all([open(t, tag('run="job/7"')), open(t, tag('run="job/7"', member))]);
    const { page, card } = mine;
    await shows(notice(page), /The run “job\/7” has not started/);
    await start("job/7", { queued: true, title: `Import ${markup}`, controllers: [owner] });
    for (const n of [1, 2, 3]) await start(`part-${n}`, { queued: true, parent: "job/7", title: `Part ${n}` });
    await shows(page.locator(".step .head"), /^Part 1Queued.*\nPart 2Queued.*\nPart 3Queued/);
    await shows(stateOf(card), /^Queued$/);
    assert.equal(await notice(page).count(), 0);

    const [first, second, third] = [await start("part-1"), await start("part-2", { attempt: 1 }), await start("part-3")];
    await first.append("log", "only when expanded\n");
    await first.end("completed");
    await second.end("failed", { error: { message: `no reply from ${markup}`, type: "OSError" } });
    await third.publish("progress", "Rows", { metadata: { step: 3, total_steps: 8 } });
    await shows(stepOf(page, "Part 2"), /Failed.*Error: no reply from <img/);
    await shows(stepOf(page, "Part 3"), /Running.*Rows3 of 8/);
    await shows(card, /Steps: 1 Completed · 1 Running · 1 Failed/);
    await shows(stateOf(card), /^Running$/);
    await button(page, "Part 1").click();
    await shows(stepOf(page, "Part 1").locator(".log"), /^only when expanded\n$/);

    const job = await start("job/7");
    for (const piece of ["\u001b[3", `2mok\u001b[0m ${markup}\n 10%`, "\r100%\r\n"]) await job.append("output", piece);
    await job.ask("go", `Import ${markup}?`, ["Yes", markup], { approvers: [member] });
    await shows(card.getByRole("group", { name: "Text of output" }), /^ok <img [^<]*\n100%\n$/);
    assert.equal(await page.getByText("ok", { exact: true }).evaluate((span) => getComputedStyle(span).color), "rgb(128, 221, 128)");
    await shows(card, new RegExp(`No answer yet. Only ${member} may answer`));
    await button(theirs.page, "Yes").waitFor();
    assert.deepEqual([await button(page, "Yes").count(), await button(page, "Cancel").count(), await button(theirs.page, "Cancel").count()], [0, 1, 0]);
    await checkLooks(theirs.page, "job");
    assert.equal(await theirs.page.locator("img").count(), 0);

    await (await start("part-2", { attempt: 2 })).end("completed", { attempt: 2 });
    await shows(stepOf(page, "Part 2"), /^Part 2CompletedAttempt 2.*Attempt 1 failed\. Error: no reply(?!.*no reply)/);
    await button(theirs.page, "Yes").click();
    await shows(card, new RegExp(`${member} answered: Yes`));
    await job.send({ op: "update", cancelable: false });
    await button(page, "Cancel").waitFor({ state: "hidden" });
    await job.end("failed", { error: "the commit timed out" });
    await shows(card, /Error: the commit timed outThe work may already have taken effect/);
    assert.deepEqual(await mine.events(), ["question job/7 go", "end job/7 failed"]);
    assert.deepEqual(await theirs.events(), ["question job/7 go", "answer job/7 go Yes", "end job/7 failed"]);
    await page.reload();
    await shows(stateOf(card), /^Failed$/);
    assert.deepEqual(await mine.events(), ["end job/7 failed initial"]);
  });

  test("a retry replaces the text and the question, and a listener can prevent a cancel", async (t) => {
    const { owner, tag, start } = await host.team();
    const first = await start("r", { attempt: 1 });
    await first.append("answer", "first try");
    await first.ask("q", "Name?");
    const { page, card, events } = await open(t, tag('run="r"'));
    await page.getByRole("textbox").fill("meant for the first");
    const second = await start("r", { attempt: 2 });
    await second.publish("engine", "second", { append: "answer", attempt: 2 });
    await second.ask("q", "Name?", undefined, { attempt: 2 });
    await shows(card, /WaitingAttempt 2.*second/);
    assert.deepEqual([await card.locator(".text").textContent(), await page.getByRole("textbox").inputValue()], ["second", ""]);

    await page.getByRole("textbox").fill("é".repeat(3_000));
    await page.keyboard.press("Enter");
    await shows(card.getByRole("alert"), /4096|4 KiB/);
    assert.equal((await page.getByRole("textbox").inputValue()).length, 3_000, "a refused answer is kept");
    await page.evaluate(() => document.addEventListener("statuswire-cancel", (event) => event.preventDefault(), { once: true }));
    await button(page, "Cancel").click();
    await second.publish("engine", " try", { append: "answer", attempt: 2 });
    await shows(card, /second try/);
    assert.equal((await second.get()).cancel_requested, false);
    await button(page, "Cancel").click();
    await shows(stateOf(card), /^Cancelling…$/);
    await second.end("cancelled", { attempt: 2 });
    await shows(card, new RegExp(`closed without an answer.*Cancelled by ${owner}`));
    assert.deepEqual((await events()).slice(-3), ["cancel r", "cancel r", "end r cancelled"]);

    await host.server.run("run", "delete", (await second.get()).conversation, "r");
    await shows(notice(page), /no longer exists/);
    assert.equal(await card.isVisible(), false);
  });

  test("a list keeps open runs in sight, links to runs, and shares its connection", async (t) => {
    const { tag, start } = await host.team();
    const { page, sockets, events } = await open(t, tag('limit="2" run-url="/jobs/{run}?x=1"') + tag('id="one" run="old"'));
    const list = page.locator("statuswire-run").first();
    await shows(notice(list), /^No runs yet/);
    const old = await start("old");
    for (const id of ["a", "b", "c/#?"]) await (await start(id)).end(id === "b" ? "failed" : "completed", id === "b" ? { error: "disk full" } : {});
    await old.ask("q", "Continue?", ["Go"]);
    await shows(list.locator("article"), /^c\/#\?Completed.*\nbFailed.*disk full.*\noldWaiting.*Continue\?[^\n]*$/);
    assert.equal(await list.getByRole("link").first().getAttribute("href"), "/jobs/c%2F%23%3F?x=1");
    await checkLooks(page, "list");
    await button(list, "Show more").click();
    await shows(list.locator(".title"), /^c\/#\?\nb\na\nold$/);
    assert.equal(await button(list, "Show more").count(), 0);
    assert.deepEqual((await events()).filter((event) => event.startsWith("end")).toSorted(), ["end a completed", "end b failed", "end c/#? completed"]);

    await page.locator("#one").evaluate((element) => element.setAttribute("run", "b"));
    await shows(page.locator("#one article"), /^bFailed/);
    assert.equal(sockets.length, 1);
    await page.locator("main").evaluate((main) => main.replaceChildren());
    await until(() => sockets[0].isClosed(), "the last element to close the connection");
  });

  test("a step's question is at the top of a long job", async (t) => {
    const { tag, start } = await host.team();
    await start("job");
    for (let n = 0; n < 120; n++) await start(`s${n}`, { parent: "job", queued: true });
    const { page, card } = await open(t, tag('run="job"'));
    await stepOf(page, "s119").waitFor();
    await (await start("s77")).ask("q", "Overwrite?", ["Overwrite"]);
    await shows(page.locator(".step").first(), /^s77Waiting.*Overwrite\?/);
    await page.getByRole("button", { name: "Overwrite", disabled: false }).press("Enter");
    await shows(page.locator(".step").first(), /^s77Running.*answered: Overwrite/);
    assert.equal(await page.locator("button:focus").textContent(), "s77");
    await shows(card, /1 Running · 119 Queued/);
    assert.equal(await page.locator(".step").count(), 120);
  });

  test("the steps of a busy job are listed once, and stay true", async (t) => {
    const { owner, c, tag, start } = await host.team();
    await start("job");
    for (let n = 0; n < 25; n++) await start(`s${n}`, { parent: "job", queued: true });
    const { page, sockets } = await open(t, tag('run="job"'));
    await stepOf(page, "s24").waitFor();
    let lists = 0;
    sockets[0].on("framesent", ({ payload }) => (lists += String(payload).includes('"op":"list"')));
    const step = (n, options) => start(`s${n}`, { attempt: 1, ...options });
    await (await step(0, { title: "Renamed" })).end("completed");
    await (await step(1)).send({ op: "release", attempt: 1 });
    await step(2);
    await (await step(3)).end("failed");
    await step(3, { attempt: 2 });
    const asking = await step(4);
    await asking.ask("q", "Sure?", [], { approvers: [] });
    await asking.send({ op: "withdraw", question: "q" });
    await step(5, { timeout: "100ms" });
    await step(6);
    await (await step(7)).end("completed");
    await host.server.run("run", "delete", c, "s7");
    const user = { method: "POST", headers: { Authorization: `Bearer ${await host.server.sign(owner, 600)}` } };
    for (const id of ["s6", "s8"]) assert.equal((await fetch(`${host.server.http}/v1/conversations/${c}/runs/${id}/cancel`, user)).status, 200);
    await step(25, { parent: "job" });
    const want = ["RenamedCompleted", "s1Queued", "s2Running", "s3RunningAttempt 2", "s4Running", "s5Timed out", "s6Cancelling…", "s8Cancelled", ...Array.from({ length: 16 }, (_, i) => `s${9 + i}Queued`), "s25Running"];
    let shown;
    const isTrue = async () => (shown = (await page.locator(".step .head").allTextContents()).map((text) => text.replace(/Cancel$/, ""))).toSorted().join() === want.toSorted().join();
    await until(isTrue, () => `all steps; it shows ${shown}`);
    assert.equal(lists, 0);
    await page.reload();
    await until(isTrue, () => `the same after a reload; it shows ${shown}`);
  });

  test("a long log shows its end, follows it until the user scrolls, and can be read whole", async (t) => {
    const { tag, start } = await host.team();
    const worker = await start("r");
    const lines = (from, count) => Array.from({ length: count }, (_, i) => `line ${from + i}\n`).join("");
    await worker.append("log", `\u001b[31m${lines(0, 3_000)}`);
    const { page } = await open(t, tag('run="r"'));
    const log = page.locator(".log");
    const isAtEnd = () => log.evaluate((box) => box.scrollHeight - box.scrollTop - box.clientHeight < 8);
    await shows(log, /^line 2\d{3}\n.*line 2999\n$/s);
    assert.equal(await log.locator("span span").first().evaluate((span) => span.style.color), "rgb(221, 128, 128)");
    await worker.append("log", lines(3_000, 10));
    await shows(log, /line 3009\n$/);
    await until(isAtEnd, "the log to follow its end");
    await log.evaluate((box) => new Promise((resolve) => {
      box.addEventListener("scroll", resolve);
      box.scrollTop = 100;
      getSelection().selectAllChildren(box.firstChild.children[5]);
    }));
    const selected = () => page.evaluate(() => getSelection().toString());
    const earlier = await selected();
    await worker.append("log", lines(3_010, 100));
    await shows(log, /line 3109\n$/);
    assert.deepEqual([await log.evaluate((box) => box.scrollTop), await selected()], [100, earlier]);
    assert.match(earlier, /^line 2\d{3}/);
    await button(page, "Show earlier text").click();
    assert.equal(await log.textContent(), lines(0, 3_110));
    assert.equal(await button(page, "Show earlier text").count(), 0);

    const wide = `${"😀".repeat(6_000)}.`;
    for (let i = 0; i < 25; i++) await worker.append("log", wide);
    await page.reload();
    await shows(log, /^😀[😀.]*\.$/u);
    while (await button(page, "Show earlier text").count()) await button(page, "Show earlier text").click();
    assert.ok((await log.textContent()) === lines(0, 3_110) + wide.repeat(25));
  });

  test("labels, CSS variables, a cookie, and the script's own client", async (t) => {
    const { owner, c, tag, start } = await host.team();
    await start("r");
    const { page, card, sockets } = await open(t, tag(`run="r" labels='{"running":"Läuft","cancel":"<b>Stopp</b>"}'`));
    await shows(card, /Läuft<b>Stopp<\/b>/);
    await page.locator("main").evaluate((main) => main.style.setProperty("--statuswire-accent", "rgb(1, 2, 3)"));
    assert.equal(await stateOf(card).evaluate((state) => getComputedStyle(state).color), "rgb(1, 2, 3)");

    const token = await host.server.sign(owner, 3_600);
    const listed = await page.evaluate(async ([url, jwt, conversation]) => {
      const { createClient, runsOf, server } = await import(url);
      const client = createClient({ servers: server, token: jwt });
      Object.assign(document.querySelector("statuswire-run"), { client, labels: { running: "En cours" } });
      return (await runsOf(client, conversation).list()).runs.map(({ id }) => id);
    }, [`${host.server.http}/statuswire.js`, token, c]);
    assert.deepEqual(listed, ["r"]);
    await shows(card, /En coursCancel/);
    await until(() => sockets[0].isClosed(), "the element to close its own connection");

    const withCookie = await openPage(t, browser, {
      url: host.page(`<statuswire-run conversation="${c}" cookie server="${host.server.http.replace("127.0.0.1", "localhost")}"></statuswire-run>`, { connect: "ws://localhost:*" }),
      before: (opened) => opened.context().addCookies([{ name: "session", value: token, domain: "localhost", path: "/", httpOnly: true }]),
    });
    await shows(withCookie.locator("article"), /^rRunning/);
  });

  test("the npm package's element needs the server's address", async (t) => {
    const { tag, start } = await host.team();
    await start("r");
    const url = host.page(tag(`run="r" server="${host.server.http}"`) + tag(), { script: "/client/element.js" });
    const serve = async (route) => route.fulfill({ contentType: "text/javascript", body: await readFile(`../../client/dist/${route.request().url().split("/client/")[1]}`) });
    const page = await openPage(t, browser, { url, before: (opened) => opened.route("**/client/**", serve) });
    await shows(page.locator("article"), /^rRunning/);
    await shows(notice(page), /the attribute server is missing/);
  });

  test("each mistake shows its cause", async (t) => {
    const { owner, c, tag } = await host.team();
    const other = await host.team();
    const raw = (attributes) => `<statuswire-run ${attributes}></statuswire-run>`;
    const withToken = (path, ...reply) => (host.routes.set(path, reply), raw(`conversation="${c}" token-url="${path}?key=secret"`));
    const cases = [
      [raw('token-url="/token"'), /the attribute conversation is missing/],
      [raw('conversation="a.b" token-url="/token"'), /"a.b" is not a valid conversation id/],
      [raw(`conversation="${c}"`), /the attribute token-url is missing/],
      [raw(`conversation="${c}" tokenUrl="/token"`), /"tokenurl" is not an attribute: expected .*token-url/],
      [tag('run-id="r"'), /"run-id" is not an attribute/],
      [tag('run=""'), /the attribute run is empty/],
      [tag('run=".."'), /not a valid run id/],
      [tag('limit="many"'), /limit is "many"/],
      [tag('server="status.example.com"'), /"status.example.com" is not a URL/],
      [tag('run-url="javascript:alert({run})"'), /run-url must be a path/],
      [tag('run-url="https://{run}/"'), /run-url must have \{run\} in its path/],
      [tag('run-url="/jobs"'), /run-url must contain \{run\}/],
      [tag("labels=\"{cancel: 'x'}\""), /labels must be a JSON object/],
      [tag(`labels='{"cancle":"x"}'`), /"cancle" is not a label: expected .*cancel/],
      [tag("", other.owner), /you do not have access/],
      [withToken("/t404", 404, "secret"), /token-url http:\S+\/t404 replied with status 404/],
      [withToken("/thtml", 200, "<!doctype html>secret"), /must reply with the token as text/],
      [withToken("/t401", 401, ""), /You are not signed in/],
      [withToken("/tbad", 200, "secret"), /^Your sign-in could not be confirmed/],
      [withToken("/tjson", 200, `\ufeff{"token":"${await host.server.sign(other.owner, 3_600)}"}`), /you do not have access/],
    ];
    const { page, events } = await open(t, cases.map(([html]) => html).join(""));
    for (const [i, [, want]] of cases.entries()) await shows(notice(page.locator("statuswire-run").nth(i)), want);
    assert.doesNotMatch((await notice(page).allTextContents()).join(), /secret/);
    assert.ok((await events()).includes("error the attribute run is empty"));
    await checkLooks(page, "mistakes");

    host.routes.set("/t401", [200, await host.server.sign(owner, 3_600)]);
    const signedOut = page.locator('[token-url^="/t401"]');
    await button(signedOut, "Try again").click();
    await shows(notice(signedOut), /^No runs yet/);
  });

  test("a wrong origin and a blocking policy show their causes", async (t) => {
    const { tag } = await host.team();
    const context = await newContext(browser);
    t.after(() => context.close());
    const page = await context.newPage();
    const url = host.page(tag()).replace("localhost", "127.0.0.1");
    await page.goto(url);
    await shows(notice(page), new RegExp(`add "${new URL(url).origin}" to its allowed_origins`));
    await page.goto(host.page(tag(), { connect: "'self'" }));
    await shows(notice(page), /Content-Security-Policy blocks ws:\/\/127.0.0.1:\d+: add it to connect-src/);
  });

  test("it says when the server is gone, sends nothing then, and catches up", async (t) => {
    const own = await startHost();
    t.after(() => own.close());
    const { c, tag, start } = await own.team();
    const worker = await start("r");
    await worker.append("answer", "before");
    await worker.ask("q", "Go?", ["Go"]);
    const { page, card, events } = await open(t, tag('run="r"'), own);
    // A restart can be over before a new button takes keys.
    await button(page, "Go").and(page.locator('[aria-disabled="false"]')).focus();
    await own.server.kill();
    await shows(notice(page), /^Not connected. Trying again…/);
    await page.locator('[aria-disabled="true"]:focus').press("Enter");
    await own.server.launch();
    // A request on the old connection could be lost while it reconnects.
    const service = await own.server.service();
    let rejoined;
    await until(async () => (rejoined = await startRun(service, c, "r").catch(() => undefined)), "the runs to be available");
    await rejoined.append("answer", " and after");
    await shows(card.locator(".text"), /^before and after$/);
    await notice(page).waitFor({ state: "hidden" });
    assert.deepEqual([(await rejoined.get()).state, await events()], ["waiting", ["question r q"]]);
    await page.keyboard.press("Enter");
    await shows(card, /answered: Go/);
  });
});
