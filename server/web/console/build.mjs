// Bundles the console: `npm run build` writes build/web/console/ of the repository (WEB_OUT overrides).
import { fileURLToPath } from 'node:url';
import { buildPage } from '../page.mjs';

await buildPage('console', {
  absWorkingDir: fileURLToPath(new URL('.', import.meta.url)),
  // The names are fixed, because during a rolling upgrade the page and its script can come from different releases.
  entryPoints: { app: 'src/main.tsx' },
  format: 'esm',
});
