// An adapter that counts its requests and does not poll, so that only an event can tell it of a change.
import { eventually } from '../sdk/suite.mjs';
import { App, RUNS } from './client.mjs';

export const payloadOf = (content) => Buffer.from(JSON.stringify({ type: 1, content })).toString('base64');

// A message as text, with its reactions. One's own have a "!".
export function shown({ remoteExtra, streamText, content, reactions = [] }) {
  return (remoteExtra.revoke ? 'recalled' : streamText || content.text)
    + reactions.map(({ emoji, count, mine }) => `${emoji}${count}${mine ? '!' : ''}`).join('');
}

// The line of a thread has a ">", and a root the number of its replies.
export function shownInThreads(message) {
  return `${message.threadLine ? '>' : ''}${shown(message)}${message.thread ? `[${message.thread.count}]` : ''}`;
}

export class Watcher extends App {
  static async of(server, uid, options = {}) {
    const w = Object.assign(new Watcher(RUNS.find(({ bare }) => !bare), server), { requests: [], pages: [], open: 0 });
    w.install(uid, { listens: false, ...options, around({ url }, make) {
      w.requests.push(new URL(url).pathname);
      w.open++;
      return make().finally(() => w.open--);
    } });
    w.sdk.eventManager.addEventListener(({ type, dataJson }) => type === 'messages_changed' && dataJson.to && w.pages.push(dataJson));
    w.sdk.eventManager.addEventListener(({ type, dataJson }) => { if (type === 'message_updates.shown') w.shownCount = dataJson.count; });
    await w.synced();
    Object.defineProperty(w.chat.sync, 'listedAt', { get: () => Date.now(), set() {} });
    return w;
  }

  // Calls `changed` with the text of each snapshot.
  timeline(channel, changed, options = {}) {
    const timeline = this.chat.timeline(channel, { at: 'newest', ...options });
    timeline.subscribe(() => changed(timeline.getSnapshot().messages.map(shownInThreads).join(' ')));
    return timeline;
  }

  isIdle() {
    return !this.open && ['staleHistory', 'staleMessages', 'staleRows', 'staleRowsOnly', 'pausedRows'].every((pending) => !this.chat.sync[pending].size);
  }

  // Waits until no request is under way or planned, and then forgets the earlier ones.
  async idle() {
    await eventually(`${this.uid} is idle`, async () => await this.chat.sync.queue === undefined && this.isIdle());
    this.requests.length = 0;
  }

  // Waits for the empty page that follows a channel's last change.
  quiet() {
    return eventually(`${this.uid} gets the empty page`, () => this.pages.length && this.pages.at(-1).from === this.pages.at(-1).to);
  }
}
