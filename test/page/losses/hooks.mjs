// A script that shows each hook that returns content, in React, Vue and Svelte.
import { fileURLToPath } from "node:url";
import { compile } from "../../../client/node_modules/svelte/src/compiler/index.js";
import { build } from "../../../client/node_modules/vite/dist/node/index.js";

const root = fileURLToPath(new URL("../../../client/", import.meta.url));

export const frameworks = ["react", "vue", "svelte"];

/** The calls, for the conversation `c` and the run `r`. The filters leave out the events of runs. */
export const hooks = {
  statuses: "useStatuses(c)",
  filtered: 'useStatuses(c, { categories: ["tool"] })',
  latest: "useLatest(c)",
  progress: 'useProgressState(c, ["tool"])',
  history: "useHistory(c)",
  conversations: "useConversations()",
  run: 'useRun(c, "r")',
  runs: "useRuns(c)",
};

const each = (format) => Object.entries(hooks).map(([name, call]) => format(name, call)).join("\n");
const importsOf = (framework) => `
  import * as statuswire from "./dist/${framework}.js";
  import { useRun, useRuns } from "./dist/${framework}/runs.js";
  const { useConversations, useHistory, useLatest, useProgressState, useStatuses } = statuswire;`;

const sources = {
  "entry.js": `
    import { mount } from "svelte";
    import react from "./app-react.js";
    import vue from "./app-vue.js";
    import View from "./app-svelte.js";
    const { conversation: c, servers, tokenUrl } = document.getElementById("hooks").dataset;
    const options = { servers, token: async () => (await fetch(tokenUrl)).text() };
    const target = () => document.getElementById("hooks").appendChild(document.createElement("div"));
    window.describe = (value) => JSON.stringify({ ...value, reason: value.reason?.code ?? value.reason?.kind });
    react(target(), options, c);
    vue(target(), options, c);
    mount(View, { target: target(), props: { options, c } });`,
  "app-react.js": `
    import { createElement as h } from "react";
    import { createRoot } from "react-dom/client";
    ${importsOf("react")}
    const View = ({ c }) => h("div", null, ${each((name, call) => `h("p", { id: "react-${name}" }, describe(${call})),`)});
    export default (target, options, c) => createRoot(target).render(h(statuswire.StatuswireProvider, options, h(View, { c })));`,
  "app-vue.js": `
    import { createApp, h } from "vue";
    ${importsOf("vue")}
    export default (target, options, c) => {
      const setup = () => {
        ${each((name, call) => `const ${name} = ${call};`)}
        return () => [${each((name) => `h("p", { id: "vue-${name}" }, describe(${name}.value)),`)}];
      };
      createApp({ setup }).use(statuswire.createStatuswire(options)).mount(target);
    };`,
  "app-svelte.js": compile(`
    <script>
      ${importsOf("svelte")}
      export let options;
      export let c;
      statuswire.setStatuswire(options);
      ${each((name, call) => `const ${name} = ${call};`)}
    </script>
    ${each((name) => `<p id="svelte-${name}">{describe($${name})}</p>`)}`, {}).js.code,
};

export async function bundleHooks() {
  const nameOf = (id) => id.replace(root, "").replace(/^\.\//, "");
  const plugin = {
    name: "sources",
    enforce: "pre",
    resolveId: (id) => (Object.hasOwn(sources, nameOf(id)) ? root + nameOf(id) : undefined),
    load: (id) => sources[nameOf(id)],
  };
  const options = { write: false, minify: false, rollupOptions: { input: `${root}entry.js` } };
  const { output } = await build({ root, configFile: false, logLevel: "error", plugins: [plugin], build: options });
  return output[0].code;
}
