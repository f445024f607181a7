import { useQuery } from '@tanstack/react-query';
import { useState, type ReactNode } from 'react';
import { hasStatus, post, queries } from '../lib/api';
import { bytes } from '../lib/format';
import { t } from '../lib/preferences';
import { Action } from '../ui/Action';
import { Badge } from '../ui/feedback';

interface FileRecord {
  state: 'unrecorded' | 'uploaded' | 'declared' | 'carried' | 'ended' | 'deleting' | 'deleted';
  content_type?: string;
  size?: number;
}

/** A browser runs no script of an SVG in an img, and the link always leads to a download. */
function Preview({ href, contentType }: { href: string; contentType?: string }): ReactNode {
  const [isShown, setShown] = useState(!contentType || /^image\//i.test(contentType));
  return (
    <>
      <a className="attachment" href={href} target="_blank" rel="noreferrer">
        {isShown ? (
          <img src={href} alt={t('Reported picture', '被举报的图片')} loading="lazy" onError={() => setShown(false)} />
        ) : (
          t('Open the attachment', '打开附件')
        )}
      </a>
      {!isShown && /^image\//i.test(contentType ?? '') && (
        <p className="dim">
          {t(
            'The picture could not be loaded. If that happens to all of them, check the public URL of the files.',
            '无法加载图片。如果所有图片都是如此，请检查文件的公网地址。',
          )}
        </p>
      )}
    </>
  );
}

/** An id is ASCII, so the payload need not be valid UTF-8. No payload may keep a moderator from deleting its file. */
function previewOf(payload: string): unknown {
  try {
    return JSON.parse(atob(payload)).preview;
  } catch {
    return undefined;
  }
}

/** Chats show a picture's smaller copy. The sender chooses its id, so it counts only with the picture's uploader and channel. */
async function deleteSmallerCopy(id: string, payload: string): Promise<void> {
  const preview = previewOf(payload);
  const prefix = id.slice(0, id.lastIndexOf('/') + 1);
  if (typeof preview !== 'string' || !preview.startsWith(prefix) || preview === id) return;
  await post('file/delete', { file_id: preview }).catch((error: unknown) => {
    if (!hasStatus(error, 400, 404)) throw error;
  });
}

interface Props {
  id: string;
  href: string;
  seq: number;
  /** Base64 of the JSON in which the server has found the id. */
  payload: string;
}

/** The attachment of a revealed report. It stays visible after a recall, until its bytes are deleted. */
export function ReportedFile({ id, href, seq, payload }: Props): ReactNode {
  const queryKey = ['file', id];
  const { data, error, isPending } = useQuery({
    queryKey,
    queryFn: () => post<FileRecord>('file/get', { file_id: id }),
    // Each request is audited, so other actions on the page do not repeat it.
    enabled: ({ state }) => state.status === 'pending' || state.data?.state === 'deleting',
    // For the same reason, it asks less and less often.
    refetchInterval: ({ state }) =>
      state.data?.state === 'deleting' && Math.min(250 * 2 ** state.dataUpdateCount, 60_000),
    gcTime: 0,
  });
  if (isPending)
    return (
      <p className="dim" aria-busy="true">
        {t('Loading…', '加载中…')}
      </p>
    );
  if (data?.state === 'deleted') return <Badge>{t('File deleted', '文件已删除')}</Badge>;
  if (data?.state === 'deleting') return <Badge tone="warn">{t('File is being deleted', '文件正在删除')}</Badge>;
  const unrecorded = t(
    'The server has no record of this file. It is from an earlier release, or has been deleted.',
    '服务器没有该文件的记录。它来自较早的版本，或者已被删除。',
  );
  return (
    <>
      {data?.state === 'ended' && <Badge>{t('Users can no longer open it', '用户已无法打开')}</Badge>}
      <Preview key={href} href={href} contentType={data?.content_type} />
      <div className="row">
        <Action
          label={t('Delete file', '删除文件')}
          grant="message:w"
          target={`#${seq}`}
          irreversible
          unavailable={error?.message ?? (data?.state === 'unrecorded' && unrecorded)}
          effect={t(
            'Deletes this file for everybody, also from other messages that have it. The message and the report stay.',
            '为所有人删除该文件，其他含有它的消息也无法再打开它。消息和举报本身保留。',
          )}
          run={async () => {
            await deleteSmallerCopy(id, payload);
            await post('file/delete', { file_id: id });
            queries.setQueryData<FileRecord>(queryKey, { state: 'deleting' });
          }}
        />
        {!!data?.size && <span className="dim">{bytes(data.size)}</span>}
      </div>
    </>
  );
}
