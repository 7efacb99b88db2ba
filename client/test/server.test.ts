// Pages that are drawn on a server: nothing is connected there. Any attempt would fail,
// as this server is none.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import type { Component } from "svelte";
import { render } from "svelte/server";
import { get } from "svelte/store";
import { createSSRApp, h } from "vue";
import { renderToString as renderVue } from "vue/server-renderer";
import * as react from "../src/react.ts";
import * as reactRuns from "../src/react/runs.ts";
import * as svelte from "../src/svelte.ts";
import * as svelteRuns from "../src/svelte/runs.ts";
import * as vue from "../src/vue.ts";
import * as vueRuns from "../src/vue/runs.ts";

const options = { servers: "no URL at all", token: (): never => assert.fail("a token was asked for") };

test("React draws on a server as if it were connecting", () => {
  const Page = () => {
    const [statuses, latest, progress, presence, connection, history] = [
      react.useStatuses("c", { categories: ["tool"] }),
      react.useLatest("c"),
      react.useProgress("c"),
      react.usePresence("c"),
      react.useConnection(),
      react.useHistory("c"),
    ];
    return createElement("p", {}, JSON.stringify([statuses.statuses, latest.latest, progress ?? 0, presence.members, connection.state, history.isLoading]));
  };
  const html = renderToString(createElement(react.StatuswireProvider, options, createElement(Page)));
  assert.equal(html.replaceAll("&quot;", '"'), '<p>[[],{},0,[],"connecting",true]</p>');
  assert.throws(() => renderToString(createElement(Page)), /wrap your application in one/);
});

test("Vue draws on a server as if it were connecting", async () => {
  const Page = {
    setup() {
      const shown = [vue.useStatuses("c", () => ({ categories: ["tool"] })), vue.useLatest("c"), vue.usePresence("c"), vue.useConnection(), vue.useHistory("c")];
      return () => h("p", shown.map(({ value }) => Object.keys(value).length).join(" "));
    },
  };
  assert.equal(await renderVue(createSSRApp(Page).use(vue.createStatuswire(options))), "<p>9 5 3 2 9</p>");
  const lost = createSSRApp(Page);
  lost.config.warnHandler = () => {};
  await assert.rejects(renderVue(lost), /app\.use\(createStatuswire/);
});

test("Svelte draws on a server as if it were connecting", () => {
  const seen: unknown[] = [];
  const Page = () => {
    svelte.setStatuswire(options);
    svelte.useStatuses("c").subscribe(({ statuses }) => seen.push(statuses))();
    svelte.useConnection().subscribe(({ state }) => seen.push(state))();
  };
  render(Page as unknown as Component, { props: {} }).body;
  assert.deepEqual(seen, [[], "connecting"]);
});

test("the hooks for runs connect to nothing on a server", async () => {
  const shown = ({ run, state }: reactRuns.RunView, { runs, isLoading }: reactRuns.RunsView): string => `${run} ${state} ${runs.length} ${isLoading}`;
  const expected = "undefined offline 0 true";

  const ReactPage = () => shown(reactRuns.useRun("c", "r"), reactRuns.useRuns("c"));
  assert.equal(renderToString(createElement(react.StatuswireProvider, options, createElement(ReactPage))), expected);

  const VuePage = {
    setup() {
      const [run, runs] = [vueRuns.useRun("c", () => "r"), vueRuns.useRuns("c")];
      return () => shown(run.value, runs.value);
    },
  };
  assert.equal(await renderVue(createSSRApp(VuePage).use(vue.createStatuswire(options))), expected);

  let seen = "";
  const SveltePage = () => {
    svelte.setStatuswire(options);
    seen = shown(get(svelteRuns.useRun("c", "r")), get(svelteRuns.useRuns("c")));
  };
  assert.equal(render(SveltePage as unknown as Component, { props: {} }).body.includes("undefined"), false);
  assert.equal(seen, expected);
});
