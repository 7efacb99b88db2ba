import { minify } from "terser";
import { defineConfig } from "vite";

/** The element's style sheet is a string, which the minifier leaves alone. */
const compactStyles = {
  name: "compact-styles",
  transform: (code, id) => (id.endsWith("/element/styles.ts") ? code.replace(/(?<=const css = `)[^`]+/, (css) => css.replace(/\s*([{};,>])\s*|(:) /g, "$1$2")) : undefined),
};

/** /statuswire.js has a size limit, and Terser finds more to save after Vite's own minifier. */
const compactScript = {
  name: "compact-script",
  async generateBundle(_, { "statuswire.js": script }) {
    if (script) script.code = (await minify(script.code, { module: true })).code;
  },
};

// The page is embedded into the server (web.go), which serves it under a strict
// Content-Security-Policy: nothing inline, nothing from elsewhere.
export default defineConfig({
  base: "./",
  plugins: [compactStyles, compactScript],
  resolve: { tsconfigPaths: true }, // @statuswire/client is the one beside it, from its sources
  build: {
    outDir: "dist", // public/.gitkeep goes with it, so that the folder stays
    emptyOutDir: true,
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    target: "es2022",
  },
  builder: {}, // builds each environment, in this order
  environments: {
    client: { build: { rolldownOptions: { input: ["index.html", "share.html"] } } },
    script: {
      consumer: "client",
      build: {
        emptyOutDir: false,
        copyPublicDir: false,
        license: { fileName: "licenses.txt" },
        lib: { entry: "src/script.ts", formats: ["es"] }, // a library gets no code for preloading
        rolldownOptions: { output: { minify: true, comments: false, entryFileNames: "statuswire.js", chunkFileNames: "statuswire-[name].js" } },
      },
    },
  },
  server: {
    fs: { allow: [".", "../client/src"] },
    proxy: {
      "/ws": { target: "ws://127.0.0.1:8080", ws: true },
      "/v1": "http://127.0.0.1:8080",
      "/demo.json": "http://127.0.0.1:8080",
    },
  },
});
