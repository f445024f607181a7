import { EyeIcon, EyeSlashIcon } from '@heroicons/react/24/outline';
import { useMutation } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { t } from '../lib/preferences';
import { can, type Grant } from '../lib/session';
import { missingGrant } from './Action';
import { Failure } from './feedback';

/** Private text. It is fetched only on request and is not cached. */
export function Reveal({ grant, load }: { grant: Grant; load: () => Promise<string> }): ReactNode {
  const secret = useMutation({ mutationFn: load });
  return (
    <div className="reveal">
      <button
        disabled={!can(grant)}
        title={missingGrant(grant) ?? t('Revealing is recorded in the audit log.', '查看操作会记入审计日志。')}
        onClick={() => (secret.isSuccess ? secret.reset() : secret.mutate())}
      >
        {secret.isSuccess ? <EyeSlashIcon /> : <EyeIcon />}
        {secret.isSuccess ? t('Hide', '隐藏') : t('Reveal', '查看')}
      </button>
      {secret.isSuccess && <pre>{secret.data}</pre>}
      <Failure error={secret.error} />
    </div>
  );
}
