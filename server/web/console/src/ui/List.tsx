import { ArrowPathIcon } from '@heroicons/react/24/outline';
import { useInfiniteQuery } from '@tanstack/react-query';
import { useEffect, useState, type ReactNode } from 'react';
import { get, type Paged } from '../lib/api';
import { count } from '../lib/format';
import { t } from '../lib/preferences';
import { url, type Params } from '../lib/url';
import { Failure, Loading, Unreachable } from './feedback';
import { Export, PART_ROWS, Table, type TableProps } from './Table';

const PAGE_ROWS = PART_ROWS;
const EXPORT_PAGE_ROWS = 500;
const EXPORT_MAX_ROWS = 200_000;

type Cursor = Paged<unknown>['next_cursor'];

interface ListProps<T> extends TableProps<T> {
  path: string;
  params?: Params;
  /** Refresh interval, used while only the first page is loaded. */
  every?: number;
  /** Shown above the rows. It gets the first page. */
  note?: (page: Paged<T>) => ReactNode;
}

async function allRows<T>(path: string, params?: Params): Promise<T[]> {
  const rows: T[] = [];
  let cursor: Cursor;
  do {
    const page = await get<Paged<T>>(path, { ...params, limit: EXPORT_PAGE_ROWS, cursor });
    rows.push(...page.items);
    cursor = page.next_cursor;
    if (rows.length > EXPORT_MAX_ROWS) {
      const limit = count(EXPORT_MAX_ROWS);
      throw new Error(t(`More than ${limit} rows match. Narrow the filter.`, `结果超过 ${limit} 行，请缩小筛选范围。`));
    }
  } while (cursor);
  return rows;
}

function Pages<T>({ path, params, every, note, ...table }: ListProps<T>): ReactNode {
  const [wanted, setWanted] = useState(PAGE_ROWS);
  const { data, error, hasNextPage, isFetching, isPending, fetchNextPage, refetch } = useInfiniteQuery({
    queryKey: ['list', path, params],
    queryFn: ({ pageParam }) => get<Paged<T>>(path, { ...params, limit: PAGE_ROWS, cursor: pageParam }),
    initialPageParam: undefined as Cursor,
    getNextPageParam: (page) => page.next_cursor || undefined,
    refetchInterval: (query) => (query.state.data?.pages.length ?? 0) <= 1 && every,
    gcTime: 0,
  });
  // A row can appear on two pages if the order changed between the requests.
  const loaded = data?.pages.flatMap((page) => page.items) ?? [];
  const rows = [...new Map(loaded.map((row, i) => [table.rowKey(row, i), row])).values()];
  // The server scans a bounded range per request, so a page can be empty without being the last.
  const searching = hasNextPage && !error && rows.length < wanted;
  useEffect(() => {
    if (searching && !isFetching) void fetchNextPage();
  }, [searching, isFetching, data, fetchNextPage]);

  if (isPending) return <Loading />;
  return (
    <>
      <Failure error={error} />
      {data && note?.(data.pages[0])}
      <Unreachable nodes={data?.pages.at(-1)?.unreachable} />
      {data && (
        <Table
          {...table}
          unbounded
          rows={rows}
          empty={hasNextPage ? t('No match so far.', '暂未找到结果。') : table.empty}
        />
      )}
      <footer>
        <span className="dim grow" aria-busy={searching}>
          {searching ? t('Searching…', '搜索中…') : t(`${count(rows.length)} shown`, `已显示 ${count(rows.length)} 条`)}
        </span>
        {hasNextPage && (
          <button onClick={() => setWanted(searching ? 0 : rows.length + PAGE_ROWS)}>
            {searching ? t('Stop', '停止') : t('Load more', '加载更多')}
          </button>
        )}
        <button onClick={() => refetch()}>
          <ArrowPathIcon />
          {t('Refresh', '刷新')}
        </button>
        {rows.length > 0 && (
          <Export name={path.replaceAll('/', '-')} columns={table.columns} rows={() => allRows<T>(path, params)} />
        )}
      </footer>
    </>
  );
}

/** A table over a route with cursor paging. */
export function List<T>(props: ListProps<T>): ReactNode {
  return <Pages key={url(props.path, props.params)} {...props} />;
}
