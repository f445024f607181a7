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

function fromInput(field: FieldProps, value = ''): string {
  return field.type === 'datetime-local' && value ? String(new Date(value).getTime()) : value;
}

/** A form whose values live in the URL. */
export function Filters({ fields }: { fields: FieldProps[] }): ReactNode {
  const [params, setParams] = useParams();
  const apply = (values: FormValues) =>
    setParams(Object.fromEntries(fields.map((field) => [field.name, fromInput(field, values[field.name])])));
  return (
    <form className="filters" onSubmit={(event) => apply(submitted(event))} onReset={() => apply({})}>
      {fields.map((field) => (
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
