// What <wkim-chat> and <wkim-unread> both offer to the app.
import { Life, type View } from './life.js';
import { registry } from './traces.js';

export const LIFE = Symbol();

interface VueNode {
  el?: Element;
  props?: Record<string, unknown>;
  children?: unknown;
  component?: { subTree: VueNode };
  suspense?: { activeBranch: VueNode };
}

function vueProps(node: VueNode | undefined, element: Element): VueNode['props'] {
  const inner = node?.component?.subTree ?? node?.suspense?.activeBranch;
  const children = inner ? [inner] : node?.children;
  if (!inner && node?.el === element) return node.props;
  return Array.isArray(children) ? children.map((child) => vueProps(child, element)).find(Boolean) : undefined;
}

/**
 * A property that the app has set before this script ran. React and Vue take it for an attribute then, which loses a function or an
 * object, and neither sets it again. So it is read from what they have rendered.
 */
export function early(element: HTMLElement, name: string): unknown {
  const own = Object.getOwnPropertyDescriptor(element, name);
  if (own && Reflect.deleteProperty(element, name)) return own.value ?? undefined;
  let props = Object.entries(element).find(([key]) => key.startsWith('__reactProps$'))?.[1];
  for (let above: Node | null = element; above && element.hasAttribute(name); above = above.parentNode ?? (above as ShadowRoot).host) {
    props ??= vueProps((above as { _vnode?: VueNode })._vnode, element);
  }
  return props?.[name] ?? undefined;
}

/** A constructed sheet needs no 'unsafe-inline' in the app's Content-Security-Policy. Safari has them from 16.4 on. */
export function shadow(element: HTMLElement, style: string): ShadowRoot {
  const root = element.attachShadow({ mode: 'open' });
  if (root.adoptedStyleSheets) {
    const sheet = new CSSStyleSheet();
    sheet.replaceSync(style);
    root.adoptedStyleSheets = [sheet];
  } else {
    root.append(Object.assign(document.createElement('style'), { textContent: style }));
  }
  return root;
}

export class Shell extends HTMLElement {
  static observedAttributes = ['token-url'];
  readonly [LIFE]: Life;

  constructor(view: View) {
    super();
    this[LIFE] = Object.assign(new Life(this, view), { token: early(this, 'token') });
  }

  get token(): unknown {
    return this[LIFE].token;
  }

  set token(value: unknown) {
    this[LIFE].token = value ?? undefined;
    this[LIFE].askSoon();
  }

  connectedCallback(): void {
    this[LIFE].start();
  }

  disconnectedCallback(): void {
    this[LIFE].stop();
  }

  /** With this, moveBefore() keeps the element as it is. */
  connectedMoveCallback(): void {}

  attributeChangedCallback(name: string): void {
    if (name === 'token-url') this[LIFE].askSoon();
  }

  /** Ends the user's sign-in in all tabs of the app, and removes what the browser has of them. Rejects if that may have stayed. */
  signOut(): Promise<void> {
    return this[LIFE].signOut();
  }

  /** Subscribes this browser to the user's notifications, until the sign-in ends. */
  async registerPush(publicKey: string, worker?: ServiceWorkerRegistration): Promise<void> {
    const life = this[LIFE];
    const { subscribe, register } = await import('./push.js');
    const subscription = await subscribe(publicKey, worker);
    if (life.state === 'asking') await life.check();
    return register(registry, life.session, subscription);
  }
}
