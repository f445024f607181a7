// Whether the user can see an element. What is scrolled out of view, the adapter finds for itself.

const OPACITY_MIN = 0.1;
const SIDE_MIN = 16;
const PLACES = [0.1, 0.5, 0.9];

const parentOf = (node: Element): Element | undefined => node.assignedSlot ?? node.parentElement ?? (node.getRootNode() as ShadowRoot).host;

function opacityOf({ opacity, filter }: CSSStyleDeclaration): number {
  return [...filter.matchAll(/opacity\(([\d.]+)\)/g)].reduce((product, [, share]) => product * Number(share), Number(opacity));
}

/** False if its tab is in the background, or if the page has hidden it, shrunk it or faded it out. */
export function isDisplayed(element: Element): boolean {
  const { width, height } = element.getBoundingClientRect();
  if (document.hidden || Math.min(width, height) < SIDE_MIN || element.checkVisibility?.() === false) return false;
  let opacity = 1;
  for (let node: Element | undefined = element; node; node = parentOf(node)) opacity *= opacityOf(getComputedStyle(node));
  return opacity >= OPACITY_MIN && getComputedStyle(element).visibility === 'visible';
}

/** Whether something else is on top at each of nine places in the window, or the element is cut off there. */
export function isCovered(element: Element): boolean {
  const box = element.getBoundingClientRect();
  const [left, top] = [Math.max(box.left, 0), Math.max(box.top, 0)];
  const [width, height] = [Math.min(box.right, innerWidth) - left, Math.min(box.bottom, innerHeight) - top];
  const root = element.getRootNode() as Document | ShadowRoot;
  return !PLACES.some((x) => PLACES.some((y) => root.elementFromPoint(left + x * width, top + y * height) === element));
}
