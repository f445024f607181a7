// A browser that resists fingerprinting gives a page noise for what it has drawn. Others add only a little, which does a picture no harm.
const [SIDE, COLOUR, TOLERANCE] = [8, [200, 100, 50, 255], 8];

export function readsCanvasTruly(): boolean {
  const painter = Object.assign(document.createElement('canvas'), { width: SIDE, height: SIDE }).getContext('2d') as CanvasRenderingContext2D;
  painter.fillStyle = `rgb(${COLOUR.slice(0, 3)})`;
  painter.fillRect(0, 0, SIDE, SIDE);
  return painter.getImageData(0, 0, SIDE, SIDE).data.every((value, at) => Math.abs(value - COLOUR[at % 4]) <= TOLERANCE);
}
