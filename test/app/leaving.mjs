// What a sign-out removes and a reload keeps, in Chromium; part of photos.mjs, whose page it uses.
import assert from 'node:assert/strict';
import { createECDH, randomBytes } from 'node:crypto';
import { PUSH_SERVICE, newKey, subscriptionOf } from '../browser/push_service.mjs';
import { eventually } from '../sdk/suite.mjs';

const subscription = { endpoint: 'https://push.example.com/1',
  keys: { p256dh: createECDH('prime256v1').generateKeys().toString('base64url'), auth: randomBytes(16).toString('base64url') } };

// It runs in the page. This browser has no push service, so a stand-in has the subscription.
function subscribe(endpoint) {
  const own = { endpoint, unsubscribe: async () => (window.unsubscribed = true) };
  navigator.serviceWorker.getRegistrations = async () => [{ pushManager: { getSubscription: async () => own } }];
}

export async function leaving(page, check, load, server) {
  const devices = async () => (await server.post('/push/devices', { uid: 'ann' })).devices.map((device) => device.device_id);
  const register = () => page.evaluate((json) => window.chat.registerPush('library', { toJSON: () => json }), subscription);
  const signOut = () => page.evaluate(() => window.chat.signOut().then(() => Object.keys(localStorage), () => 'rejected'));
  const refuse = () => page.route('**/push/unregister', (route) => route.fulfill({ status: 401, json: { code: 'unauthorized' } }));

  await check('close keeps the push registration, and a sign-out after a reload removes it', async () => {
    await load();
    await register();
    await page.evaluate(() => window.chat.close());
    await load();
    assert.deepEqual(await devices(), ['library']);
    assert.deepEqual([await signOut(), await devices()], [[], []]);
  });
  await check('a sign-out waits for a push registration that is on its way', async () => {
    await load();
    await page.evaluate((json) => Promise.all([window.chat.registerPush('library', { toJSON: () => json }), window.chat.signOut()]), subscription);
    assert.deepEqual(await devices(), []);
  });
  await check('a sign-out that cannot remove the push registration rejects and can be repeated, or ends the subscription', async () => {
    await load();
    await register();
    await refuse();
    assert.equal(await signOut(), 'rejected');
    await page.unrouteAll();
    assert.deepEqual([await signOut(), await devices()], [[], []]);

    await load();
    await register();
    await refuse();
    await page.evaluate(subscribe, subscription.endpoint);
    assert.deepEqual([await signOut(), await page.evaluate(() => window.unsubscribed)], [[], true]);
    await page.unrouteAll();
  });
  await check('each sign-in reconciles the push subscription, its key and the registration', async () => {
    const endpoints = async () => (await server.post('/push/devices', { uid: 'ann' })).devices.map(({ endpoint }) => endpoint);
    const agree = (key) => eventually('the node has the subscription', async () => {
      const own = await subscriptionOf(page);
      return own.key === key && `${await endpoints()}` === (own.endpoint ?? '');
    });
    const reloadAfter = (change) => page.evaluate(change).then(() => load());
    const [first, second] = [newKey(), newKey()];
    const script = await page.addInitScript(PUSH_SERVICE);
    await load();
    await page.evaluate(async (key) => { // The app subscribes by itself.
      await navigator.serviceWorker.register('/worker.js');
      const worker = await navigator.serviceWorker.ready;
      await window.chat.registerPush('library', await worker.pushManager.subscribe({ applicationServerKey: key }));
    }, first);
    await reloadAfter(() => delete sessionStorage.subscription);
    await agree(first);
    await load();
    await page.evaluate((key) => window.chat.registerPush('library', key), second);
    await agree(second);
    await reloadAfter(() => Object.assign(sessionStorage, { permission: 'default' }).removeItem('subscription'));
    await agree(undefined);
    assert.equal(await page.evaluate(() => sessionStorage.hasAsked), undefined);
    await reloadAfter(() => delete sessionStorage.permission);
    await agree(second);
    await load();
    assert.deepEqual([await signOut(), await devices()], [[], []]);
    await script.dispose();
  });
  await check('a text that the cache has not saved yet survives a reload without the option store', async () => {
    await server.group('reloaded', ['ann', 'ben']);
    await load(true);
    await page.evaluate(() => {
      IDBDatabase.prototype.transaction = () => ({ objectStore: () => ({ get: () => ({}), getAllKeys: () => ({}) }) }); // It never completes.
      window.chat.im.disconnect();
      return window.chat.im.chatManager.send(new window.app.sdk.MessageText('kept'), window.group('reloaded')).then(() => undefined);
    });
    await load(true);
    await eventually('it is stored', async () => (await server.history('ben', 'reloaded', 2, { start_message_seq: 1, limit: 10 })).messages.length === 1);
  });
}
