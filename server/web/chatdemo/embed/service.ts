// The service frame, which shows nothing. It does for the app's page what needs the node's origin: it holds connections, calls the
// client API, and removes what the chats have stored. The app's Content-Security-Policy therefore needs no connect-src for the node.
import { Hub, request } from './hub.js';
import { type FromService, isListed, type ToService } from './messages.js';
import { keepOnly } from './names.js';
import settings from 'wkim-config';

const hubs = new Map<string, Hub>();
let app = '';
/** A registration and its removal must reach the server in their order. */
let posts: Promise<unknown> = Promise.resolve();
let sharing: Promise<typeof import('./guests.js') | undefined> | undefined;

const post = (message: FromService): void => parent.postMessage(message, app === 'null' ? '*' : app);

async function pass({ uid, from, wire }: ToService & { type: 'up' }): Promise<void> {
  const code = await (sharing ??= import('./guests.js').catch(() => sharing = undefined));
  const hub = hubs.get(uid);
  if (hub && code) (hub.guests ??= new code.Guests(hub)).up(from, wire);
  else post({ type: 'down', uid, to: [from], wire: {} });
}

addEventListener('message', ({ source, origin, data }: MessageEvent<ToService>) => {
  if (source !== parent || parent === window || !isListed(origin, settings.origins, location.origin)) return;
  app = origin;
  if (data.type === 'hub') {
    const hub = hubs.get(data.uid) ?? new Hub(data.uid, post);
    if (data.wish) hubs.set(data.uid, hub);
    else hubs.delete(data.uid);
    hub.want(data.wish);
  } else if (data.type === 'up') {
    void pass(data);
  } else if (data.type === 'clear' || data.type === 'post') {
    const work = data.type === 'clear' ? keepOnly(app, data.users) : posts.then(() => request(data.session, data.path, data.body));
    const done = work.then(() => undefined, (error) => String(error?.message || error)).then((error) => post({ type: 'done', id: data.id, error }));
    if (data.type === 'post') posts = done;
  }
});

// The page's own word would come too late.
function stop(): void {
  for (const hub of hubs.values()) hub.want();
  hubs.clear();
}

addEventListener('pagehide', stop);
document.addEventListener('freeze', stop);
parent.postMessage({ type: 'ready' }, '*');
