// Uses fixed ports: run it through test/network.sh. ONLY=pattern runs the cases whose names match.
import assert from 'node:assert/strict';
import { withBrowser } from '../browser/browser.mjs';
import { summary, test } from '../sdk/suite.mjs';
import { access } from './access.mjs';
import { backups } from './backups.mjs';
import { data, removal } from './data.mjs';
import { Driver } from './driver.mjs';
import { files } from './files.mjs';
import { lookups } from './lookups.mjs';
import { membership, operations } from './operate.mjs';
import { people } from './people.mjs';
import { plugins } from './plugins.mjs';
import { setups } from './setups.mjs';
import { withSite } from './site.mjs';
import { support } from './support.mjs';
import { tour } from './tour.mjs';

await withSite((site) =>
  withBrowser(async (context) => {
    const ui = await Driver.open(context, site.url);
    if (process.env.ONLY) {
      await ui.load('/');
      await ui.signIn('admin', await site.password());
    }
    for (const [name, body] of Object.entries({
      ...access,
      ...data,
      ...tour,
      ...operations,
      ...plugins,
      ...people,
      ...support,
      ...lookups,
      ...files,
      ...backups,
      ...setups,
      ...removal,
      ...membership,
    })) {
      if (!new RegExp(process.env.ONLY ?? '').test(name)) continue;
      await test(name, async () => {
        ui.problems = [];
        try {
          await body({ site, ui, page: ui.page });
          assert.deepEqual(ui.problems, []);
        } catch (error) {
          await ui.screenshot(`failed-${name}`);
          throw error;
        }
      });
    }
  }),
);
process.exitCode = summary();
