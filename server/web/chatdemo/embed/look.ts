// Gives the frame the theme and the accent of the app's page.
import type { State } from './messages.js';

type Rgb = number[];

const [BLACK, WHITE, DARK_PANEL] = [[0, 0, 0], [255, 255, 255], [23, 26, 36]];
const CONTRAST = 6; // against a panel, which leaves 4.5 against the tinted backgrounds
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

const mix = (from: Rgb, to: Rgb, share: number): Rgb => from.map((value, i) => Math.round(value + (to[i] - value) * share));

function readableOn(ground: Rgb, color: Rgb): Rgb {
  let share = 0;
  const shifted = (): Rgb => mix(color, ground === WHITE ? BLACK : WHITE, share);
  while (share < 1 && contrast(shifted(), ground) < CONTRAST) share += 0.02;
  return shifted();
}

export function applyLook({ theme, color, accent, visibility }: State): void {
  const root = document.documentElement;
  const text = rgbOf(color);
  // Light text means a dark page, however the app has made it so.
  const isDark = theme === 'dark' || (theme !== 'light' && contrast(text, BLACK) > 1.5 * contrast(text, WHITE));
  root.dataset.theme = isDark ? 'dark' : 'light';
  root.style.cssText = '';
  // The adapter sees for itself what is scrolled away or not displayed, but `visibility` is not inherited by a frame.
  root.style.visibility = visibility;
  if (!accent || accent === 'auto') return;
  const [own, panel] = [rgbOf(accent), isDark ? DARK_PANEL : WHITE];
  const wall = mix(panel, own, 0.1);
  const colors = { accent: readableOn(panel, own), 'accent-soft': mix(panel, own, 0.12), mine: readableOn(WHITE, own),
    'mine-soft': mix(WHITE, own, 0.1), 'wall-a': wall, 'wall-b': wall, 'wall-c': wall };
  for (const [name, value] of Object.entries(colors)) root.style.setProperty(`--${name}`, `rgb(${value})`);
}
