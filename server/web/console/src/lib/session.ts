import { persistentStore } from './store';

export interface Session {
  username: string;
  token: string;
  permissions: string;
}

export type Grant = `${string}:${'r' | 'w'}`;

export const session = persistentStore<Session | null>('session', null);

/** Decides what to offer. The server checks every request itself. */
export function can(grant: Grant): boolean {
  const [resource, action] = grant.split(':');
  return (session.get()?.permissions ?? '').split(',').some((entry) => {
    const [name, actions = ''] = entry.trim().split(':');
    return (name === '*' || name === resource) && (actions.includes('*') || actions.includes(action));
  });
}
