import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { repository } from '../sdk/server.mjs';

export const DESKTOP = { width: 1366, height: 860 };

export class Driver {
  problems = [];
  failedRequests = [];
  upstreams = new Set();

  static async open(context, origin) {
    const page = await context.newPage();
    const ui = Object.assign(new Driver(), { page, origin });
    page.setDefaultTimeout(Number(process.env.WAIT_MS ?? 30000));
    await page.setViewportSize(DESKTOP);
    page.on('pageerror', (error) => ui.problems.push(String(error)));
    page.on('console', (message) => {
      if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
        ui.problems.push(message.text());
    });
    page.on('request', (request) => new URL(request.url()).origin !== origin && ui.problems.push(request.url()));
    page.on('response', (response) => {
      if (response.status() >= 400) ui.failedRequests.push(`${response.status()} ${response.url()}`);
      else ui.upstreams.add(response.headers()['x-node']);
    });
    return ui;
  }

  load(route) {
    return this.page.goto(`${this.origin}/web${route}`);
  }

  // Navigates inside the application, as a link does.
  async go(route) {
    await this.page.evaluate((to) => history.pushState(null, '', to), `/web${route}`);
    await this.settled();
  }

  settled() {
    return this.page.waitForFunction(
      () => document.querySelector('h1, [role=alert]') && !document.querySelector('[aria-busy=true]'),
    );
  }

  button(name, within = this.page) {
    return within.getByRole('button', { name, exact: true });
  }

  link(name, within = this.page) {
    return within.getByRole('link', { name, exact: true });
  }

  card(name) {
    return this.page.getByRole('region', { name, exact: true });
  }

  row(hasText, within = this.page) {
    return within.locator('tbody tr', { hasText });
  }

  sees(text, within = this.page.locator('main')) {
    return within.getByText(text).first().waitFor();
  }

  async signIn(username, password) {
    await this.page.locator('.shell, .sign-in').waitFor();
    if (await this.button('Sign out').count()) await this.button('Sign out').click();
    await this.page.getByLabel('Account').fill(username);
    await this.page.getByLabel('Password').fill(password);
    await this.page.keyboard.press('Enter');
    await this.page.locator('.shell, [role=alert]').first().waitFor();
  }

  async filter(label, value) {
    await this.page.getByLabel(label, { exact: true }).fill(value);
    await this.page.keyboard.press('Enter');
    await this.settled();
  }

  // Opens an action's dialog, fills in fields by name and confirms. Returns what the dialog said.
  async act(label, within, fields = {}) {
    await this.button(label, within).click();
    const dialog = this.page.getByRole('dialog');
    for (const [name, value] of Object.entries(fields)) {
      const field = dialog.locator(`[name=${name}]`);
      if (await dialog.locator(`select[name=${name}]`).count()) await field.selectOption(value);
      else await (typeof value === 'boolean' ? field.setChecked(value) : field.fill(value));
    }
    const said = await dialog.innerText();
    await this.button(label, dialog).click();
    await dialog.waitFor({ state: 'hidden' });
    return said;
  }

  async exported() {
    const [download] = await Promise.all([this.page.waitForEvent('download'), this.button('Export CSV').click()]);
    return readFile(await download.path(), 'utf8');
  }

  // What axe-core rates as serious or critical.
  async barriers() {
    if (!(await this.page.evaluate(() => 'axe' in window)))
      await this.page.evaluate(await readFile(path.join(repository, 'test/browser/node_modules/axe-core/axe.min.js'), 'utf8'));
    const violations = await this.page.evaluate(
      async () => (await window.axe.run({ resultTypes: ['violations'], preload: false })).violations,
    );
    return violations
      .filter(({ impact }) => ['serious', 'critical'].includes(impact))
      .map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
  }

  async screenshots(name) {
    await this.screenshot(`en-${name}`);
    await this.button('中文').click();
    await this.screenshot(`zh-${name}`);
    await this.button('English').click();
  }

  screenshot(name) {
    return this.page.screenshot({ path: path.join(repository, 'build/test/console', `${name}.jpg`), caret: 'initial' });
  }
}
