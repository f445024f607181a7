import { t } from './preferences';

export const NONE = '–';

export function count(value: number): string {
  return value.toLocaleString('en', { maximumFractionDigits: value < 1 ? 2 : value < 100 ? 1 : 0 });
}

export function bytes(value: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), units.length - 1);
  return `${count(value / 1024 ** power)} ${units[power]}`;
}

export function percent(value: number): string {
  return `${count(value)}%`;
}

export function duration(ms: number): string {
  const units: [number, string][] = [
    [86_400_000, t('d', '天')],
    [3_600_000, t('h', '小时')],
    [60_000, t('min', '分钟')],
    [1000, t('s', '秒')],
  ];
  const [size, unit] = units.find(([size]) => ms >= size) ?? [1, t('ms', '毫秒')];
  return `${count(ms / size)} ${unit}`;
}

/** The API uses 0 for "never". */
export function date(ms: number | undefined): Date | undefined {
  return ms ? new Date(ms) : undefined;
}

/** "2026-01-31 23:59:59.123" in the browser's time zone. */
export function localTime(time: Date): string {
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 23).replace('T', ' ');
}

export function deviceName(flag: number): string {
  return ['App', 'Web', 'PC'][flag] ?? String(flag);
}

export function channelTypeName(type: number): string {
  const names = [
    t('Person', '个人'),
    t('Group', '群组'),
    t('Customer service', '客服'),
    t('Community', '社区'),
    t('Topic', '话题'),
    t('Info', '资讯'),
    t('Data', '数据'),
    t('Temporary', '临时'),
    t('Live', '直播'),
    t('Visitors', '访客'),
  ];
  return names[type - 1] ? `${names[type - 1]} (${type})` : String(type);
}

/** A payload as UTF-8 text, or in hexadecimal if it is binary. A truncated one may end within a character. */
export function payloadText(base64: string, truncated = false): string {
  const data = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(data, { stream: truncated });
  } catch {
    return Array.from(data, (byte) => byte.toString(16).padStart(2, '0')).join(' ');
  }
}

/** Indents JSON. Long integers become strings, because parsing would round 64-bit message ids. */
export function indentJson(json: string): string {
  const exact = json.replace(/"(?:[^"\\]|\\.)*"|[\d.eE+-]+/g, (token) =>
    /^\d{16,}$/.test(token) ? `"${token}"` : token,
  );
  return JSON.stringify(JSON.parse(exact), null, 2);
}
