// The life of <wkim-chat> and <wkim-unread>. Each element is in exactly one state:
//
//   off -> asking -> in <-> doubted, away
//
// Any answer of the app can end the sign-in, which leads to `nobody` or `watching`, or to `in` with another user.
// Only `Life.move` changes a state. It ends the timer of the old state, and gives the element what the new one has.
// This file does no I/O. life.ts does the work of each state, and decides where an element goes next.

/** These can follow every state but `off`: the element is removed or starts anew, or the app answers, fails or signs out. */
const ALWAYS = ['off', 'asking', 'in', 'watching', 'nobody', 'failed', 'out'] as const;

export type State = typeof ALWAYS[number] | 'doubted' | 'away';

interface Row {
  next: readonly State[];
  /** Without this, the element has no frame, and so nothing of a user in memory or on the screen. */
  frame?: 'shown' | 'resting' | 'concealed';
  hasUser?: true;
  /** It takes part in the user's connection, and counts the unread messages. */
  hasLine?: true;
  /** An answer that was under way before it came here is not followed. */
  dropsAnswers?: true;
}

export const STATES: Record<State, Row> = {
  /** It is not in a page. */
  off: { next: ['asking'], dropsAnswers: true },
  /** It waits for the app's first answer. The frame loads meanwhile. */
  asking: { next: ALWAYS, frame: 'resting', dropsAnswers: true },
  /** The app has named the user, or could not be reached to name another. */
  in: { next: [...ALWAYS, 'doubted', 'away'], frame: 'shown', hasUser: true, hasLine: true },
  /** It has come into view again, and takes no new messages until the app has answered. */
  doubted: { next: [...ALWAYS, 'away'], frame: 'resting', hasUser: true, hasLine: true },
  /** Its page is frozen, or lies in the browser's history. Somebody else may bring it back. */
  away: { next: ALWAYS, frame: 'concealed', hasUser: true, dropsAnswers: true },
  /** It shows a live room to an anonymous viewer. */
  watching: { next: ALWAYS, frame: 'shown' },
  /** The app says that nobody is signed in. */
  nobody: { next: ALWAYS },
  /** It says why it cannot work. If the cause may pass, it tries again. */
  failed: { next: ALWAYS },
  /** The app has called signOut(), in this tab or in another. */
  out: { next: ALWAYS, dropsAnswers: true },
};
