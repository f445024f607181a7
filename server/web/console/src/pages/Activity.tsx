import type { ReactNode } from 'react';
import { t } from '../lib/preferences';
import { reasonText, type Reason } from '../lib/reasons';
import { Card } from '../ui/layout';
import { Sentence } from '../ui/values';

/** What the cluster is working on or waiting for. */
export function Activity({ waits }: { waits: Reason[] }): ReactNode {
  return (
    waits.length > 0 && (
      <Card title={t('Activity', '当前动态')}>
        <ul className="card-body">
          {waits.map((wait, i) => (
            <li key={i} className="row">
              <Sentence text={reasonText(wait)} />
              {wait.key === 'slot_copies' && (
                <progress max={100} value={wait.n ?? 0} aria-label={t('Copied', '已复制')} />
              )}
            </li>
          ))}
        </ul>
      </Card>
    )
  );
}
