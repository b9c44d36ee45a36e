import react from "@vitejs/plugin-react";
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { defineConfig, type Plugin } from "vite";

const licenses = "assets/licenses.txt";
const fonts = ["@fontsource-variable/inter", "@fontsource-variable/jetbrains-mono"];

/** Adds the licenses of the fonts, and stores the assets gzipped, as the server sends them. */
function pack(): Plugin {
  return {
    name: "pack",
    writeBundle({ dir = "" }) {
      for (const font of fonts) {
        appendFileSync(join(dir, licenses), `\n## ${font}\n\n${readFileSync(`node_modules/${font}/LICENSE`, "utf8")}`);
      }
      for (const name of readdirSync(join(dir, "assets"))) {
        const path = join(dir, "assets", name);
        writeFileSync(`${path}.gz`, gzipSync(readFileSync(path), { level: 9 }));
        rmSync(path);
      }
    },
  };
}

export default defineConfig({
  plugins: [react(), pack()],
  build: {
    outDir: "../dist",
    emptyOutDir: true,
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    license: { fileName: licenses },
    chunkSizeWarningLimit: 1000,
    reportCompressedSize: false,
  },
  // `npm run dev` works against `moldau dev`.
  server: { host: "127.0.0.1", proxy: { "/api": { target: "http://127.0.0.1:8080" } } },
});
