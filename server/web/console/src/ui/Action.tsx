import { useMutation } from '@tanstack/react-query';
import { useEffect, useId, useRef, useState, type FormEvent, type ReactNode } from 'react';
import { createPortal } from 'react-dom';
import { queries } from '../lib/api';
import { t } from '../lib/preferences';
import { can, type Grant } from '../lib/session';
import { Failure, Notice, toast } from './feedback';
import { Field, submitted, type FieldProps, type FormValues } from './forms';

interface ActionProps {
  label: string;
  grant: Grant;
  /** The name of what is acted on. */
  target?: string | number;
  /** What will happen. */
  effect: string;
  /** A reason to think twice. */
  warning?: string | false;
  /** Asks for the target's name before it runs. */
  irreversible?: boolean;
  /** Why the action is not possible now. */
  unavailable?: string | false;
  primary?: boolean;
  fields?: FieldProps[];
  /** Looks for a reason to think twice about the entered values. The user must then confirm them again. */
  check?: (values: FormValues) => Promise<string | undefined>;
  /** If it resolves to a string, that is shown as the outcome. */
  run: (values: FormValues) => Promise<unknown>;
}

export function missingGrant(grant: Grant): string | undefined {
  return can(grant) ? undefined : t(`Requires the permission ${grant}.`, `需要 ${grant} 权限。`);
}

function Confirmation({ action, onClose }: { action: ActionProps; onClose: () => void }): ReactNode {
  const { label, target, effect, warning, irreversible, fields, check, run } = action;
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  const [typed, setTyped] = useState('');
  // Control characters cannot be typed.
  const name = String(target).replace(/\p{C}/gu, '').trim();
  const [doubt, setDoubt] = useState<string>();
  // State changes only with the next render, which may come after a second submission.
  const submitting = useRef(false);
  const mutation = useMutation({
    async mutationFn(values: FormValues) {
      const found = doubt ? undefined : await check?.(values);
      if (found) {
        setDoubt(found);
        submitting.current = false;
        return;
      }
      const outcome = await run(values).finally(() => void queries.invalidateQueries());
      dialog.current?.close();
      toast.set({
        text: typeof outcome === 'string' ? outcome : t(`${label}: request accepted`, `${label}：请求已受理`),
      });
    },
    onError() {
      submitting.current = false;
    },
  });
  function submit(event: FormEvent<HTMLFormElement>): void {
    const values = submitted(event);
    if (submitting.current) return;
    submitting.current = true;
    mutation.mutate(values);
  }
  const confirm = doubt ? t(`${label} anyway`, `仍然${label}`) : label;
  useEffect(() => dialog.current?.showModal(), []);
  return createPortal(
    <dialog
      ref={dialog}
      aria-labelledby={`${id}title`}
      aria-describedby={`${id}warning ${id}effect`}
      onClose={onClose}
      onCancel={(event) => mutation.isPending && event.preventDefault()}
    >
      <form onSubmit={submit} onChange={() => setDoubt(undefined)}>
        <h2 id={`${id}title`}>
          {label} <bdi className="dim">{target}</bdi>
        </h2>
        {warning && (
          <div id={`${id}warning`}>
            <Notice tone="warn">{warning}</Notice>
          </div>
        )}
        <p id={`${id}effect`}>
          {effect} {irreversible && <strong>{t('This cannot be undone.', '此操作无法撤销。')}</strong>}
        </p>
        {fields?.map((field) => (
          <Field key={field.name} {...field} />
        ))}
        {irreversible && (
          <Field
            name="confirmation"
            label={t(`Type “${name}” to confirm`, `输入“${name}”以确认`)}
            onChange={(event) => setTyped(event.target.value.trim())}
          />
        )}
        {doubt && <Notice tone="warn">{doubt}</Notice>}
        <Failure error={mutation.error} />
        <div className="row end">
          <button type="button" disabled={mutation.isPending} onClick={() => dialog.current?.close()}>
            {t('Cancel', '取消')}
          </button>
          <button
            className={irreversible ? 'caution' : 'primary'}
            disabled={mutation.isPending || (irreversible && typed !== name)}
            // The first click of a double click may have been answered already, with a warning or an error.
            onClick={(event) => event.detail > 1 && event.preventDefault()}
          >
            {mutation.isPending ? t('Working…', '处理中…') : confirm}
          </button>
        </div>
      </form>
    </dialog>,
    document.body,
  );
}

/** A button for a change on the server. Its dialog explains the effect and asks first. */
export function Action(props: ActionProps): ReactNode {
  // A snapshot, so that a background refresh cannot change what is being confirmed.
  const [opened, setOpened] = useState<ActionProps>();
  const reason = missingGrant(props.grant) ?? (props.unavailable || undefined);
  return (
    <>
      <button
        className={props.primary ? 'primary' : undefined}
        aria-disabled={!!reason}
        title={reason}
        onClick={() => (reason ? toast.set({ text: reason }) : setOpened(props))}
      >
        {props.label}
      </button>
      {opened && <Confirmation action={opened} onClose={() => setOpened(undefined)} />}
    </>
  );
}
