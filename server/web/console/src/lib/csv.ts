export type Value = string | number | boolean | Date | null | undefined;

const FORMULA = /^[\t\r\n']|^[\s\p{C}]*[=+\-@＝＋－＠]/u;
/** Where `;` or a tab is the separator, a spreadsheet ignores our quotes and starts a cell inside the text. */
const INNER_FORMULA = /[;\t\r\n](?='|[\s\p{C}"]*[=+\-@＝＋－＠])/gu;
/** Text that a spreadsheet would round or shorten if it read it as a number. */
const LOSSY_NUMBER = /^(0\d+|\d{12,}|[\d.]+e[+-]?\d+)$/i;

function field(value: Value): string {
  if (value instanceof Date) return value.toISOString();
  if (typeof value !== 'string') return String(value ?? '');
  const guard = FORMULA.test(value) || LOSSY_NUMBER.test(value) ? "'" : '';
  return `"${guard}${value.replace(INNER_FORMULA, "$&'").replaceAll('"', '""')}"`;
}

/** RFC 4180, with a byte order mark so that Excel reads UTF-8. */
export function csv(rows: Value[][]): Blob {
  return new Blob(['\uFEFF', ...rows.map((row) => `${row.map(field).join(',')}\r\n`)], { type: 'text/csv' });
}

export function download(name: string, content: Blob): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(content);
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
