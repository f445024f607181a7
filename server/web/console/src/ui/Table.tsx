import { ArrowDownTrayIcon } from '@heroicons/react/24/outline';
import { useMutation } from '@tanstack/react-query';
import type { Key, ReactNode } from 'react';
import { csv, download, type Value } from '../lib/csv';
import { NONE } from '../lib/format';
import { t } from '../lib/preferences';
import { profiles } from '../lib/profiles';
import { Empty, Failure } from './feedback';
import { Name, Time, type ChannelKey } from './values';

export interface Column<T> {
  title: string;
  /** What is exported, and what is shown unless there is a `cell`. */
  value: (row: T) => Value;
  cell?: (row: T) => ReactNode;
  /** Whose name to show below the cell, and to export after the other columns. */
  named?: (row: T) => ChannelKey;
  /** Marks a right-aligned quantity and formats it. */
  format?: (value: number) => string;
  /** Free text, which may wrap. */
  wrap?: boolean;
}

export interface TableProps<T> {
  columns: Column<T>[];
  /** Rows with actions need a stable key, so that a refresh cannot move an open dialog to another row. */
  rowKey: (row: T, index: number) => Key;
  actions?: (row: T) => ReactNode;
  empty?: ReactNode;
}

function cell<T>(column: Column<T>, row: T): ReactNode {
  if (column.cell) return column.cell(row);
  const value = column.value(row) ?? '';
  if (value instanceof Date) return <Time ms={value.getTime()} />;
  if (typeof value === 'boolean') return value ? t('Yes', '是') : t('No', '否');
  if (typeof value === 'number' && column.format) return column.format(value);
  return value === '' ? NONE : value;
}

export function Table<T>({ rows, columns, rowKey, actions, empty }: TableProps<T> & { rows: T[] }): ReactNode {
  if (!rows.length) return <Empty>{empty ?? t('Nothing found.', '没有结果。')}</Empty>;
  const className = (column: Column<T>) => (column.format ? 'number' : column.wrap ? 'wrap' : undefined);
  return (
    <div className="table" tabIndex={0}>
      <table>
        <thead>
          <tr>
            {columns.map((column, i) => (
              <th key={i} scope="col" className={className(column)}>
                {column.title}
              </th>
            ))}
            {actions && (
              <th scope="col" className="actions">
                {t('Actions', '操作')}
              </th>
            )}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, index) => (
            <tr key={rowKey(row, index)}>
              {columns.map((column, i) => (
                <td key={i} className={className(column)} data-title={column.title}>
                  {column.named ? (
                    <div>
                      {cell(column, row)}
                      <Name of={column.named(row)} />
                    </div>
                  ) : (
                    cell(column, row)
                  )}
                </td>
              ))}
              {actions && <td className="actions">{actions(row)}</td>}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

export function Export<T>({
  name,
  columns,
  rows,
}: {
  name: string;
  columns: Column<T>[];
  rows: () => T[] | Promise<T[]>;
}): ReactNode {
  const save = useMutation({
    async mutationFn() {
      const all = await rows();
      const titles = columns.map((column) => column.title);
      const values = all.map((row) => columns.map((column) => column.value(row)));
      for (const { title, named } of columns) {
        const found = named ? await profiles(all.map(named)) : [];
        if (!found.some((profile) => profile?.name)) continue;
        titles.push(t(`${title} (name)`, `${title}（名称）`));
        values.forEach((row, i) => row.push(found[i]?.name));
      }
      download(`${name}.csv`, csv([titles, ...values]));
    },
  });
  return (
    <>
      <Failure error={save.error} />
      <button disabled={save.isPending} onClick={() => save.mutate()}>
        <ArrowDownTrayIcon />
        {save.isPending ? t('Exporting…', '导出中…') : t('Export CSV', '导出 CSV')}
      </button>
    </>
  );
}
