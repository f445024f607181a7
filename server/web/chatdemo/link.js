// The state of the connection in a line, with what can be done about it.
import { h } from './dom.js';
import { reasonText, t } from './i18n.js';

const BANNED = 19;
const KICKED = 12;
const TOO_MANY = 22;

// Why the session is over; '': it is not. All kicks have one reason code, so the server's words tell them apart.
export function endText({ state, reason = 0, text = '' }) {
  if (state !== 'kicked' && state !== 'failed') return '';
  if (reason === BANNED || /banned/.test(text)) return t('accountBanned');
  if (/erased/.test(text)) return t('accountErased');
  if (/expired/.test(text)) return t('sessionExpired');
  if (/revoked/.test(text) || (reason === KICKED && !/other device|其他设备/.test(text))) return t('signedOut');
  return t(state, { why: reasonText(reason) });
}

// Why the server has refused the connection for now; '': it has not.
function delayText({ reason, text }) {
  if (text) return t('httpError', { why: text });
  if (!reason) return '';
  return reason === TOO_MANY ? t('tooManyConnections') : t('failed', { why: reasonText(reason) });
}

function textOf(link, deadline, waiting) {
  switch (link.state) {
    case 'online': return t('online');
    case 'waiting': return delayText(link) || t(waiting, { s: Math.max(0, Math.ceil((deadline - Date.now()) / 1000)) });
    default: return endText(link) || t('connecting');
  }
}

// waiting: the text while there is no connection.
export function linkLine(store, onSignInAgain, waiting = 'waiting') {
  const text = h('span', { class: 'link-text' });
  const again = h('button', { class: 'link', type: 'button' });
  const line = h('div', { class: 'link-line' }, h('span', { class: 'dot' }), text, again);
  let deadline = 0;

  again.addEventListener('click', () => {
    if (store.link.state === 'waiting') store.connection.retryNow();
    else onSignInAgain();
  });
  const draw = () => {
    const { state } = store.link;
    line.dataset.state = state;
    text.textContent = textOf(store.link, deadline, waiting);
    again.hidden = !['waiting', 'kicked', 'failed'].includes(state);
    again.textContent = state === 'waiting' ? t('retryNow') : t('signInAgain');
  };
  const changed = () => {
    deadline = Date.now() + (store.link.seconds ?? 0) * 1000;
    draw();
  };
  store.addEventListener('link', changed);
  const tick = setInterval(() => { if (store.link.state === 'waiting') draw(); }, 1000);
  changed();
  return { line, stop: () => { clearInterval(tick); store.removeEventListener('link', changed); } };
}

// For who listens: once per change, not with every second of a countdown.
export function linkSpoken(link) {
  return link.state === 'waiting' ? delayText(link) || t('lost') : textOf(link, 0);
}
