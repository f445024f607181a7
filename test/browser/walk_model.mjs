// What a random walk through three tabs (element_walk.mjs) may do next, and what must have become of its messages. It does no I/O,
// and the steps depend only on the seed.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';

const TABS = 3;

/** A tab is `closed`, or at the page with the `chat`, or `away` at another page of the app. It `isReady` once its chat has been seen to work. */
const newTab = (name) => ({ name, place: 'closed', isReady: false });
const atChat = (tab) => tab.place === 'chat';
const canWrite = (tab, { user, network }) => atChat(tab) && user && (network === 'up' || tab.isReady);
const canSignOut = (tab, { user, network }) => atChat(tab) && user && network !== 'cut';
const isUp = (tab, { user, network }) => atChat(tab) && user && network === 'up';
/** Most walks should have a user, and should leave pages while messages wait. */
const signInWeight = ({ user }) => (user ? 0.5 : 15);
const leavingWeight = (model) => (model.hasWaiting ? 4 : 1);

const STEPS = {
  open: [() => 5, (tab) => tab.place === 'closed'],
  close: [leavingWeight, (tab) => tab.place !== 'closed'],
  reload: [leavingWeight, atChat],
  navigate: [leavingWeight, atChat],
  back: [() => 3, (tab) => tab.place === 'away'],
  signInByLink: [signInWeight, (tab, { network }) => tab.place !== 'closed' && network !== 'cut'],
  signInInPlace: [signInWeight, (tab, { network }) => atChat(tab) && network !== 'cut'],
  signOut: [() => 1, canSignOut],
  signOutByLink: [() => 1, canSignOut],
  signOutByLinkWithPageKept: [() => 1, canSignOut],
  text: [({ network }) => (network === 'up' ? 3 : 10), canWrite],
  upload: [({ network }) => (network === 'up' ? 2 : 8), canWrite],
  textAndLeave: [({ network }) => (network === 'up' ? 1 : 3), canWrite],
  receive: [() => 1, isUp],
  cut: [() => 3, isUp],
  cutSockets: [() => 3, isUp],
  stallUploads: [() => 2, isUp],
  loseAnswers: [() => 2, isUp],
  mend: [() => 2, (tab, { network }) => atChat(tab) && network !== 'up'],
  settle: [({ hasWaiting }) => (hasWaiting ? 3 : 0), atChat],
};

/** Each text and each file's name begins with the user whose chat it belongs to. */
export const ownerOf = (text) => text.split('-')[0];

/** Random choices that depend only on the seed. */
export class Dice {
  #seed;
  #draws = 0;

  constructor(seed) {
    this.#seed = seed;
  }

  random() {
    return createHash('sha256').update(`${this.#seed} ${this.#draws++}`).digest().readUInt32BE() / 2 ** 32;
  }

  pick(list) {
    return list[Math.floor(this.random() * list.length)];
  }

  /** The name of the next step, and its tab. Each of the `steps` has its weight, and tells the tabs in which it is possible. */
  step(steps, all) {
    const choices = Object.entries(steps).map(([name, [weight, fits]]) => ({ name, weight: weight(this), tabs: all.filter((tab) => fits(tab, this)) }))
      .filter(({ tabs }) => tabs.length);
    let rest = this.random() * choices.reduce((sum, { weight }) => sum + weight, 0);
    const { name, tabs } = choices.find(({ weight }) => (rest -= weight) < 0);
    return [name, this.pick(tabs)];
  }
}

export class Model extends Dice {
  tabs = Array.from({ length: TABS }, (_, i) => newTab(i + 1));
  /** The user of the app's cookie. */
  user;
  /** It is `up`, `cut` or `poor`. A poor network still reaches the app. */
  network = 'up';
  /** Whether something was sent since the network was last up. */
  hasWaiting = false;
  /** What the users have sent, as { text, uid, tab, after, isFile, file, wasAsked, wasFailed, isGivenUp }. */
  messages = [];

  constructor(seed, users, isDenied) {
    super(seed);
    Object.assign(this, { users, isDenied });
  }

  next() {
    return this.step(STEPS, this.tabs);
  }

  /** A message comes after those of its own tab, and after those that its tab has `shown` by then. A caption names its `file`. */
  write(tab, shown, more) {
    const { user: uid, messages } = this;
    const after = messages.filter((one) => one.uid === uid && (one.tab === tab || shown.includes(one.text)));
    this.hasWaiting ||= this.network !== 'up';
    messages.push({ text: `${uid}-${messages.length}${more?.isFile ? '.pdf' : ''}`, uid, tab, after, ...more });
    return messages.at(-1);
  }

  asked(tab) {
    for (const one of this.messages) one.wasAsked ||= one.tab === tab;
  }

  close(tab) {
    tab.place = 'closed';
    this.tabs[this.tabs.indexOf(tab)] = newTab(tab.name);
  }

  /** The end of a sign-in removes its unsent messages. */
  become(user) {
    for (const one of this.messages) one.isGivenUp = true;
    for (const tab of this.tabs) tab.isReady = false;
    [this.user, this.hasWaiting] = [user, false];
  }

  /** The messages that are neither `stored` nor shown as `failed`, and have no excuse. Only a closed tab may take any with it. */
  missing(stored, failed) {
    const isExcused = (one) => one.isGivenUp || (one.tab.place === 'closed' && (one.wasAsked || (this.isDenied && one.wasFailed)));
    const mayFail = ({ isFile, file }) => isFile || file;
    return this.messages.filter((one) => !stored.includes(one.text) && !(mayFail(one) && failed.includes(one.text)) && !isExcused(one)).map(({ text }) => text);
  }

  /** Takes what the server has stored as this user's messages. It holds at any moment. */
  checkHistory(uid, stored) {
    const fail = (what) => assert.fail(`${what}: the server has ${stored.join(' ')}`);
    for (const [i, text] of stored.entries()) {
      const one = this.messages.find((message) => message.text === text);
      if (one?.uid !== uid) fail(`${text} was sent as ${uid}`);
      if (stored.indexOf(text) !== i) fail(`${text} has arrived twice`);
      if (one.file && !stored.includes(one.file.text)) fail(`the caption ${text} has arrived without its file`);
      for (const earlier of one.after) if (stored.indexOf(earlier.text) > i) fail(`${text} has passed ${earlier.text}`);
    }
  }
}
