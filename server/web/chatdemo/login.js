// The way in: a name is enough on an open node and on a development server; a public one also wants a password or a token.
import { apiOf, defaultBase, robotUid } from './api.js';
import { option } from './controls.js';
import { h } from './dom.js';
import { t } from './i18n.js';
import { badName } from './dialog.js';
import { toolButtons } from './tools.js';

const NAMES = ['anna', 'ben', 'chen', 'dana', 'emil', 'fei', 'greta', 'hugo', 'ines', 'jun'];

function guestName() {
  const number = crypto.getRandomValues(new Uint32Array(1))[0] % 9000 + 1000;
  return `guest${number}`;
}

// Whoever comes to talk to somebody only has to press Enter.
function proposed(peer) {
  const free = NAMES.filter((name) => name !== peer);
  return peer ? free[crypto.getRandomValues(new Uint32Array(1))[0] % free.length] : '';
}

// room: the live room that the link leads to, if any.  invited: the link is an invitation to a group.
export function loginView({ config, uid, peer, room, invited, problem, onSignedIn, onWatch, onRedraw }) {
  const open = !config.client_api_port;
  const anyName = open || Boolean(config.open_sign_in);
  const name = h('input', { id: 'uid', name: 'uid', autocomplete: 'username', maxlength: anyName && 40,
    autocapitalize: 'none', spellcheck: 'false', placeholder: t('uidHint'), value: uid || proposed(anyName && peer),
    'aria-describedby': 'login-error' });
  const password = h('input', { id: 'password', name: 'password', type: 'password',
    autocomplete: 'current-password', placeholder: open && t('passwordHint') });
  const server = h('input', { id: 'server', name: 'server', type: 'url', inputmode: 'url',
    spellcheck: 'false', value: defaultBase() });
  const stay = option(t('staySignedIn'), { id: 'stay' });
  const more = h('details', { class: 'more' }, h('summary', null, t('more')),
    h('label', { for: 'password' }, t('password')), password, stay.node,
    h('label', { for: 'server' }, t('server')), server);
  const error = h('p', { class: 'error', role: 'alert', id: 'login-error' }, problem ?? '');
  const submit = h('button', { class: 'primary', type: 'submit' }, t('signIn'));
  const guest = h('button', { class: 'quiet', type: 'button', id: 'guest' }, t('guest'));
  const watch = room && config.visitor_suffix && h('button', { class: 'quiet', type: 'button', id: 'watch', onclick: onWatch }, t('watch'));

  async function signIn(who) {
    const base = server.value.trim().replace(/\/+$/, '');
    const badUrl = open && !/^https?:\/\/.+/.test(base);
    error.textContent = !who ? t('uidMissing') : badName(who) ? t('uidBad') : badUrl ? t('urlBad') : '';
    if (badUrl) more.open = true;
    if (error.textContent) return;
    submit.disabled = guest.disabled = true;
    submit.textContent = t('signingIn');
    try {
      const { group, ...access } = await apiOf(config, { api: base }).signIn(who, password.value);
      const session = { uid: who, ...access, api: base, robot: await robotUid() };
      if (stay.input.checked) session.kept = 'asked';
      else if (anyName && !password.value) session.kept = 'open';
      onSignedIn(session, group);
    } catch (e) {
      error.textContent = e.message;
      submit.disabled = guest.disabled = false;
      submit.textContent = t('signIn');
    }
  }

  guest.addEventListener('click', () => signIn(guestName()));
  const form = h('form', { class: 'card login', novalidate: true,
    onsubmit: (e) => { e.preventDefault(); signIn(name.value.trim()); } },
    h('img', { src: 'favicon.svg', width: 52, height: 52, alt: '' }),
    h('h1', null, t('title')),
    h('p', { class: 'soft' }, invited ? t('taglineInvited') : room ? t('taglineRoom', { name: room })
      : peer ? t('taglinePeer', { name: peer }) : t(anyName ? 'tagline' : 'taglinePublic')),
    h('label', { for: 'uid' }, t('uid')), name,
    !anyName && [h('label', { for: 'password' }, t(config.backend_url ? 'password' : 'token')), password, stay.node],
    error, submit, watch || null, anyName && guest, open && more,
    config.open_sign_in ? h('p', { class: 'soft small' }, t('developmentServer')) : null,
    h('p', { class: 'soft small' }, h('a', { href: 'licences.txt' }, t('licences'))));
  queueMicrotask(() => { name.focus(); name.select(); });
  return h('main', { class: 'login-page' }, h('div', { class: 'corner' }, toolButtons(onRedraw)), form);
}
