import assert from 'node:assert/strict';
import { open, rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { freePorts } from '../sdk/server.mjs';
import { withConsole } from './access.mjs';
import { reportFile } from './files.mjs';

async function overwriteMiddle(file) {
  const handle = await open(file, 'r+');
  await handle.write(Buffer.alloc(16, 'X'), 0, 16, Math.floor((await stat(file)).size / 2));
  await handle.close();
}

export const backups = {
  async a_backup_is_called_intact_only_after_a_verification({ page }) {
    const options = { clientApi: { addr: `127.0.0.1:${await freePorts(1)}` }, files: { dir: 'files' } };
    await withConsole(page.context(), 'backups', options, async (ui, node) => {
      const folder = path.join(node.options.rootDir, 'backups');
      const { file_id } = await reportFile(node, 'large', 'text/plain', 'x'.repeat(3 << 20));
      const row = (name, status) => ui.row(new RegExp(`^${name}1001${status}`));
      async function verify(name, status) {
        await ui.act('Verify', row(name, ''));
        await row(name, status).waitFor();
      }
      await ui.go('/backups');
      for (const name of ['first', 'second']) {
        await ui.act('Back up now', ui.page, { name });
        await ui.sees('3 MiB', row(name, 'Not verified'));
      }
      await verify('second', 'Verified');
      assert.equal(await row('second', '').locator('time').count(), 2);

      await overwriteMiddle(path.join(folder, 'second/node-1001.backup'));
      await verify('second', 'Damaged');
      await ui.sees(/^The last backup was made at [\d :-]+\. It is damaged/);
      await writeFile(path.join(folder, 'first/files', file_id), 'y'.repeat(3 << 20));
      await verify('first', 'Damaged.*damaged: 1');
      await ui.screenshots('backups-damaged');

      await ui.button('Back up now').click();
      const dialog = ui.page.getByRole('dialog');
      await dialog.getByLabel('Name').fill('first');
      await ui.button('Back up now', dialog).dblclick({ delay: 100 });
      await ui.sees('already has a backup with that name', dialog);
      await ui.button('Cancel').click();

      await rm(folder, { recursive: true });
      await ui.sees('It is no longer on a node');
      assert.equal(await ui.page.locator('main .bad, main .warn').count(), 0);
      await ui.button('中文').click();
      await ui.sees(/^最近一次备份创建于 [\d :-]+。它已不在/);
      await ui.button('English').click();

      await ui.go('/audit');
      const starts = ui.row('name="first"').filter({ hasNotText: 'verify' });
      assert.deepEqual(await starts.locator('.badge').allInnerTexts(), ['Refused 409', 'Started']);
      assert.deepEqual(ui.problems, []);
    });
  },
};
