import { ArrowDownTrayIcon } from '@heroicons/react/24/outline';
import { useMutation } from '@tanstack/react-query';
import { memo, type Key, type ReactNode } from 'react';
import { csv, download, type Value } from '../lib/csv';
import { NONE } from '../lib/format';
import { t } from '../lib/preferences';
import { names } from '../lib/profiles';
import { Empty, Failure } from './feedback';
import { SHORT_LIST, useNearby } from './nearby';
import { Name, Time, type ChannelKey } from './values';

/** As many as a page of a List, so that its refresh moves no row into another part. */
export const PART_ROWS = 50;
const ROW_PX = 42;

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
  /** It can have very many rows, so only those near the window are drawn. */
  unbounded?: boolean;
}

function cell<T>(column: Column<T>, row: T): ReactNode {
  if (column.cell) return column.cell(row);
  const value = column.value(row) ?? '';
  if (value instanceof Date) return <Time ms={value.getTime()} />;
  if (typeof value === 'boolean') return value ? t('Yes', '是') : t('No', '否');
  if (typeof value === 'number' && column.format) return column.format(value);
  return value === '' ? NONE : value;
}

function className<T>(column: Column<T>): string | undefined {
  if (column.format) return 'number';
  return column.wrap ? 'wrap' : undefined;
}

function Cells<T>({ row, columns, actions }: Pick<TableProps<T>, 'columns' | 'actions'> & { row: T }): ReactNode {
  return (
    <tr>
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
  );
}

/** A query keeps the objects of unchanged rows, so a refresh or a further page does not draw them again. */
const Row = memo(Cells) as typeof Cells;

function Part<T>({
  rows,
  first,
  columns,
  rowKey,
  actions,
  unbounded,
}: TableProps<T> & { rows: T[]; first: number }): ReactNode {
  const own = rows.slice(first, first + PART_ROWS);
  const { box, gap } = useNearby(!!unbounded && rows.length > SHORT_LIST, own.length * ROW_PX);
  return (
    <tbody {...box}>
      {gap === undefined ? (
        own.map((row, i) => <Row key={rowKey(row, first + i)} row={row} columns={columns} actions={actions} />)
      ) : (
        <tr aria-hidden style={{ height: gap }} />
      )}
    </tbody>
  );
}

export function Table<T>(props: TableProps<T> & { rows: T[] }): ReactNode {
  const { rows, columns, actions, empty } = props;
  if (!rows.length) return <Empty>{empty ?? t('Nothing found.', '没有结果。')}</Empty>;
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
        {Array.from({ length: Math.ceil(rows.length / PART_ROWS) }, (_, i) => (
          <Part key={i} {...props} first={i * PART_ROWS} />
        ))}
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
        const found = named ? await names(all.map(named)) : [];
        if (!found.some((parts) => parts.length)) continue;
        titles.push(t(`${title} (name)`, `${title}（名称）`));
        values.forEach((row, i) => row.push(found[i].join(' ↔ ') || undefined));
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
