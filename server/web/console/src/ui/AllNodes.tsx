import type { UseQueryResult } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { answers, failures, type PerNode } from '../lib/cluster';
import { Loaded, Notice } from './feedback';

/** Renders what the nodes answered, below a warning about those that failed. */
export function AllNodes<T>({
  query,
  children,
}: {
  query: UseQueryResult<PerNode<T>>;
  children: (nodes: (T & { node_id: number })[]) => ReactNode;
}): ReactNode {
  return (
    <Loaded query={query}>
      {(all) => (
        <>
          {failures(all) && <Notice tone="warn">{failures(all)}</Notice>}
          {children(answers(all))}
        </>
      )}
    </Loaded>
  );
}
