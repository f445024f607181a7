// A message that grows: {text, done, broken}.

const SILENT_MS = 60000;

export function endSilent(stream) {
  stream.heard ??= Date.now();
  if (stream.done || Date.now() - stream.heard < SILENT_MS) return false;
  stream.done = stream.broken = true;
  return true;
}

// The text to show, null: it has none.  Where no event told a text, the message itself counts.
export function textOf({ stream, kind, text }) {
  if (stream && (stream.text || !stream.done)) return stream.text;
  return kind === 'text' || kind === 'system' ? text : null;
}
