// <wkim-chat> in a Firefox that resists fingerprinting, as the Tor Browser and LibreWolf do.
import { summary, test } from '../sdk/suite.mjs';
import { withoutCanvas } from './attachments.mjs';
import { withFirefox } from './browser.mjs';
import { Host } from './host.mjs';

const host = await Host.start();
try {
  await withFirefox((context) => test('where a canvas gives noise, a picture and an avatar keep their pixels', () => withoutCanvas({ context, host })),
    { 'privacy.resistFingerprinting': true });
} finally {
  await host.end();
}
process.exit(summary());
