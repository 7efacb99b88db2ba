import { defineConfig } from "vite";

// The server embeds the result (console.go) and serves it under a Content-Security-Policy that
// allows nothing inline and nothing from another origin.
export default defineConfig({
  base: "./",
  build: {
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    target: "es2022",
    license: { fileName: "licenses.txt" },
  },
  server: {
    fs: { allow: [".", "../web/src", "../client/src"] },
    proxy: { "/v1": "http://127.0.0.1:8081" },
  },
});
