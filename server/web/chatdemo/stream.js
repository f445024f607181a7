// A message that grows: its `stream` is a Stream of model.ts.

// The text to show, null: it has none.  Where no event told a text, the message itself counts.
export function textOf({ stream, kind, text }) {
  if (stream && (stream.text || !stream.done)) return stream.text;
  return kind === 'text' || kind === 'system' ? text : null;
}
