// Gives the frame the look of the app's page: its theme, accent and font, the properties --wkim-*, and its stylesheet.
import type { State } from './messages.js';

type Rgb = number[];

const [BLACK, WHITE, DARK_PANEL] = [[0, 0, 0], [255, 255, 255], [23, 26, 36]];
const CONTRAST = 6; // against a panel, which leaves 4.5 against the tinted backgrounds
/** The app's property that takes the place of a computed shade. */
const OVERRIDES: Record<string, string> = { line: 'border', soft: 'soft-text', theirs: 'bubble', mine: 'own-bubble', 'mine-text': 'own-text', 'mine-soft': 'own-text' };
const stylesheet = Object.assign(document.createElement('link'), { rel: 'stylesheet' });
const pixel = document.createElement('canvas').getContext('2d', { willReadFrequently: true }) as CanvasRenderingContext2D;

/** A canvas reads every notation of CSS. It is asked only for the others, since a browser may falsify its pixels. */
function rgbOf(color: string): Rgb {
  if (color.startsWith('rgb')) return (color.match(/[\d.]+/g) ?? []).slice(0, 3).map(Number);
  pixel.clearRect(0, 0, 1, 1);
  pixel.fillStyle = color;
  pixel.fillRect(0, 0, 1, 1);
  return [...pixel.getImageData(0, 0, 1, 1).data.slice(0, 3)];
}

/** The ratio of WCAG 2. */
function contrast(...colors: [Rgb, Rgb]): number {
  const linear = (value: number): number => (value <= 10 ? value / 3294 : ((value / 255 + 0.055) / 1.055) ** 2.4);
  const [a, b] = colors.map((color) => color.map(linear)).map(([red, green, blue]) => 0.2126 * red + 0.7152 * green + 0.0722 * blue + 0.05);
  return Math.max(a / b, b / a);
}

const isLight = (color: Rgb): boolean => contrast(color, BLACK) > 1.5 * contrast(color, WHITE);
const mix = (from: Rgb, to: Rgb, share: number): Rgb => from.map((value, i) => Math.round(value + (to[i] - value) * share));

function readableOn(ground: Rgb, color: Rgb): Rgb {
  let share = 0;
  const shifted = (): Rgb => mix(color, isLight(ground) ? BLACK : WHITE, share);
  while (share < 1 && contrast(shifted(), ground) < CONTRAST) share += 0.02;
  return shifted();
}

/** The colour that a property has here, where it may depend on the theme. Undefined if it is not set, or lets the ground through. */
function colorOf(value?: string): Rgb | undefined {
  if (!value || !CSS.supports('color', value)) return undefined;
  const { style } = document.head;
  style.color = value;
  const { color } = getComputedStyle(document.head);
  return /^rgba.*, 0\)$/.test(color) ? undefined : rgbOf(color);
}

/** Light text means a dark page, however the app has made it so. A surface that the app has chosen counts for more. */
function looksDark(pageText: string, properties: State['properties']): boolean {
  const isDarkPage = isLight(rgbOf(pageText));
  document.documentElement.dataset.theme = isDarkPage ? 'dark' : 'light';
  const [surface, text] = [properties.surface, properties.text].map(colorOf);
  if (surface) return !isLight(surface);
  return text ? isLight(text) : isDarkPage;
}

/** The shades that go with those colours which the app has chosen. */
function shades({ accent, properties }: State, isDark: boolean): Record<string, Rgb> {
  const [surface, bubble, ink] = [properties.surface, properties['own-bubble'], properties.text].map(colorOf);
  const [panel, text] = [surface ?? (isDark ? DARK_PANEL : WHITE), ink ?? (isDark ? WHITE : BLACK)];
  const colors: Record<string, Rgb> = {};
  const setWall = (wall: Rgb): unknown => Object.assign(colors, { 'wall-a': wall, 'wall-b': wall, 'wall-c': wall });
  if (surface) {
    Object.assign(colors, { bg: mix(panel, text, 0.06), hover: mix(panel, text, 0.04), line: mix(panel, text, 0.12),
      soft: readableOn(panel, mix(panel, text, 0.5)), theirs: isDark ? mix(panel, text, 0.08) : panel });
    setWall(mix(panel, BLACK, isDark ? 0.3 : 0.06));
  }
  if (accent && accent !== 'auto') {
    const own = rgbOf(accent);
    Object.assign(colors, { accent: readableOn(panel, own), 'accent-soft': mix(panel, own, 0.12), mine: readableOn(WHITE, own),
      'mine-soft': mix(WHITE, own, 0.1) });
    setWall(mix(mix(panel, BLACK, isDark ? 0.45 : 0), own, 0.1));
  }
  if (bubble) colors['mine-text'] = colors['mine-soft'] = contrast(bubble, BLACK) > contrast(bubble, WHITE) ? BLACK : WHITE;
  return colors;
}

function useStylesheet(url: string): void {
  if (!url) stylesheet.remove();
  else if (stylesheet.href !== url || !stylesheet.isConnected) document.head.append(Object.assign(stylesheet, { href: url }));
}

export function applyLook(state: State): void {
  const { theme, color, visibility, properties, font, fontSize } = state;
  const root = document.documentElement;
  const isDark = theme === 'dark' || (theme !== 'light' && looksDark(color, properties));
  root.dataset.theme = isDark ? 'dark' : 'light';
  root.style.cssText = '';
  // The adapter sees for itself what is scrolled away or not displayed, but `visibility` is not inherited by a frame.
  root.style.visibility = visibility;
  // A web font of the page is unknown here unless `stylesheet` loads it, so our own fonts follow.
  if (font) root.style.setProperty('--page-font', `${font}, var(--fonts)`);
  root.style.setProperty('--page-font-size', `clamp(13px, ${fontSize}, 24px)`);
  for (const [name, value] of Object.entries(properties)) root.style.setProperty(`--wkim-${name}`, value);
  for (const [name, value] of Object.entries(shades(state, isDark))) {
    root.style.setProperty(`--${name}`, OVERRIDES[name] ? `var(--wkim-${OVERRIDES[name]}, rgb(${value}))` : `rgb(${value})`);
  }
  useStylesheet(state.stylesheet);
}
