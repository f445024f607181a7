import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vite';
import { finishPage } from '../finish.mjs';

const here = path.dirname(fileURLToPath(import.meta.url));
const outDir = path.resolve(here, process.env.WEB_OUT ?? '../../../build/web', 'console');
const manager = process.env.WKIM_MANAGER ?? 'http://127.0.0.1:5300';

export default defineConfig({
    base: '/web/',
    plugins: [
        {
            name: 'finish-page',
            writeBundle: (_, bundle) =>
                finishPage(path.join(outDir, 'index.html'), outDir, here, bundle['app.js'].moduleIds),
        },
    ],
    server: { proxy: { '^/(manager|metrics|cluster|plugin)': { target: manager } } },
    build: {
        outDir,
        emptyOutDir: true,
        assetsInlineLimit: 0, // the Content-Security-Policy forbids data: URLs
        chunkSizeWarningLimit: 800,
        rollupOptions: {
            // Fixed names: during a rolling upgrade, the page and its script can come from different releases.
            output: { entryFileNames: 'app.js', assetFileNames: 'app[extname]' },
            onwarn(warning, warn) {
                if (warning.code !== 'MODULE_LEVEL_DIRECTIVE') warn(warning); // "use client" in dependencies
            },
        },
    },
});
