// What a payload says, for people who judge it. docs/reference/payloads.md has the conventions.
import { bytes, payloadText } from './format';
import { t } from './preferences';

type Fields = Record<string, unknown>;

function parse(text: string): Fields | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return value && typeof value === 'object' && !Array.isArray(value) ? (value as Fields) : undefined;
  } catch {
    return undefined;
  }
}

/** A report keeps only the start of a long payload. That usually ends in its text, perhaps within an escape. */
function parseStart(text: string): Fields | undefined {
  const longestEscape = '\\u0000'.length;
  for (let cut = 0; cut < longestEscape; cut++) {
    const fields = parse(`${text.slice(0, text.length - cut)}"}`);
    if (fields) return fields;
  }
  return undefined;
}

/** One line for each value, at any depth. */
function lines(value: unknown, path: string[] = []): string[] {
  if (value === null || typeof value !== 'object') return [`${path.join('.')}: ${value}`];
  return Object.entries(value).flatMap(([name, inner]) => lines(inner, [...path, name]));
}

function attachment({ type, name, size, url }: Fields): string | undefined {
  const kinds: Record<number, string> = {
    2: t('Picture', '图片'),
    4: t('Voice message', '语音'),
    8: t('File', '文件'),
  };
  if (typeof type !== 'number' || !kinds[type]) return undefined;
  const address = typeof url === 'string' && url.includes(':') && url;
  const details = [typeof name === 'string' && name, typeof size === 'number' && bytes(size), address];
  return [`[${kinds[type]}]`, ...details.filter(Boolean)].join(' ');
}

/** The text of a message, the kind and name of its attachment, or else all of its fields. */
export function describe(base64: string, truncated = false): string {
  const text = payloadText(base64, truncated);
  const fields = parse(text) ?? (truncated ? parseStart(text) : undefined);
  if (!fields) return text;
  const parts = [attachment(fields), fields.content].filter((part) => typeof part === 'string');
  return (parts.length ? parts : lines(fields)).join('\n');
}
