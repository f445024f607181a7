// What the app's tabs tell each other. They talk in the app's origin, because a browser may deny that to a frame of another site.
import { FOLDER } from './frames.js';
import type { Wire } from './messages.js';

/** A tab's claim to hold a user's connection. */
export interface Claim {
  /** Of two ids, the smaller one is older. */
  id: string;
  term: number;
  isVisible: boolean;
}

export type LineNews = { uid: string } & (
  /** Without a claim, the holder has let go. */
  | { type: 'holder'; claim?: Claim; total?: number }
  | { type: 'who' }
  | { type: 'total'; total: number }
  | { type: 'up'; holder: string; from: string; wire: Wire }
  | { type: 'down'; to: string[]; wire: Wire });

export type SignInNews =
  /** The app has answered. Without a uid, nobody is signed in. `isNew` unless the element knew that already. */
  | { type: 'came'; uid?: string; token?: string; deviceId?: string; isNew: boolean }
  /** A sign-in has ended, by signOut() if `isFinal`. Without a uid, it is everybody's. */
  | { type: 'left'; uid?: string; isFinal: boolean };

type News = LineNews | SignInNews | { type: 'asking'; id: number; ms: number };

const tabs = window.BroadcastChannel && new BroadcastChannel(`wkim-chat ${FOLDER}`);

export const publish = (news: News): void => tabs?.postMessage(news);

export function listen(listener: (news: News) => void): void {
  tabs?.addEventListener('message', ({ data }) => listener(data));
}
