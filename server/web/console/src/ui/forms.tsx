import { useMutation } from '@tanstack/react-query';
import { useId, type FormEvent, type InputHTMLAttributes, type ReactNode } from 'react';
import { localTime } from '../lib/format';
import { t } from '../lib/preferences';
import { useParams } from '../lib/url';
import type { Options } from './layout';

export type FormValues = Record<string, string>;

export interface FieldProps extends InputHTMLAttributes<HTMLInputElement> {
  name: string;
  label: string;
  options?: Options;
}

export interface FilterProps extends FieldProps {
  /** Turns what was typed into the value for the URL. */
  resolve?: (typed: string) => string | Promise<string>;
}

/** Cancels the browser's submission and returns the form's values. */
export function submitted(event: FormEvent<HTMLFormElement>): FormValues {
  event.preventDefault();
  return Object.fromEntries(new FormData(event.currentTarget)) as FormValues;
}

export function Field({ label, options, ...input }: FieldProps): ReactNode {
  const common = { id: useId(), name: input.name, defaultValue: input.defaultValue, required: input.required };
  let control = <input autoComplete="off" autoCapitalize="none" spellCheck={false} {...common} {...input} />;
  if (input.type === 'textarea') control = <textarea rows={5} spellCheck={false} {...common} />;
  if (options)
    control = (
      <select key={options.length} {...common}>
        {options.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    );
  return (
    <div className={`field ${input.type ?? ''}`}>
      <label htmlFor={common.id}>{label}</label>
      {control}
    </div>
  );
}

// URLs hold times as Unix milliseconds, so a link means the same in every time zone.
function toInput(field: FieldProps, value = ''): string {
  if (field.type !== 'datetime-local') return value;
  const time = new Date(Number(value));
  return time.getTime() ? localTime(time).slice(0, 16).replace(' ', 'T') : '';
}

async function fromInput(field: FilterProps, input = '', before = ''): Promise<string> {
  // A link may hold what nobody could type, such as an old id that ends in a blank.
  if (input === toInput(field, before)) return before;
  const typed = input.trim();
  if (!typed) return '';
  const value = field.type === 'datetime-local' ? String(new Date(typed).getTime()) : typed;
  // If the lookup fails, the text may still be an id.
  return Promise.resolve(field.resolve?.(value) ?? value).catch(() => value);
}

/** For the field that ends a period: the input has only minutes, and means all of the last one. */
export function endOfMinute(ms: string): string {
  return String(Number(ms) + 59_999);
}

/** A form whose values live in the URL. */
export function Filters({ fields }: { fields: FilterProps[] }): ReactNode {
  const [params, setParams] = useParams();
  const applying = useMutation({
    mutationFn: (values: FormValues) =>
      Promise.all(
        fields.map(async (field) => [field.name, await fromInput(field, values[field.name], params[field.name])]),
      ),
  });
  // This callback runs only for the latest submission, and only while the form is shown.
  const apply = (values: FormValues) =>
    applying.mutate(values, { onSuccess: (entries) => setParams(Object.fromEntries(entries)) });
  return (
    <form
      className="filters"
      aria-busy={applying.isPending}
      onSubmit={(event) => apply(submitted(event))}
      onReset={() => apply({})}
    >
      {fields.map(({ resolve: _, ...field }) => (
        <Field
          key={`${field.name}=${params[field.name]}`}
          {...field}
          defaultValue={toInput(field, params[field.name])}
        />
      ))}
      <button className="primary">{t('Apply', '筛选')}</button>
      {fields.some((field) => params[field.name]) && <button type="reset">{t('Clear', '清除')}</button>}
    </form>
  );
}
