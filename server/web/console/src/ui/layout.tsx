import { useEffect, type ReactNode } from 'react';
import { NONE } from '../lib/format';
import { useParams } from '../lib/url';
import { Name, type ChannelKey } from './values';

interface Section {
  title: string;
  hint?: ReactNode;
  actions?: ReactNode;
  children?: ReactNode;
}

/** `of` is the user or channel whose id is the title. */
export function Page({ title, of, hint, actions, children }: Section & { of?: ChannelKey }): ReactNode {
  useEffect(() => {
    document.title = `${title} · wkim`;
  }, [title]);
  return (
    <>
      <header className="page-head">
        <div>
          <h1>
            <bdi>{title}</bdi>
          </h1>
          {of && <Name of={of} />}
          {hint && <p className="dim">{hint}</p>}
        </div>
        <div className="row">{actions}</div>
      </header>
      {children}
    </>
  );
}

export function Card({ title, hint, actions, children }: Partial<Section>): ReactNode {
  return (
    <section className="card" aria-label={title}>
      {title && (
        <header>
          <div>
            <h2>{title}</h2>
            {hint && <p className="dim">{hint}</p>}
          </div>
          <div className="row">{actions}</div>
        </header>
      )}
      {children}
    </section>
  );
}

export function Facts({ items }: { items: [string, ReactNode][] }): ReactNode {
  return (
    <dl className="facts">
      {items.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value === '' ? NONE : (value ?? NONE)}</dd>
        </div>
      ))}
    </dl>
  );
}

export type Options = [value: string | number, label: string][];

/** Buttons that choose the value of a URL parameter. */
export function Tabs({
  param,
  value,
  options,
}: {
  param: string;
  value: string | number;
  options: Options;
}): ReactNode {
  const [, setParams] = useParams();
  return (
    <div className="tabs">
      {options.map(([option, label]) => (
        <button
          key={option}
          aria-pressed={String(option) === String(value)}
          onClick={() => setParams({ [param]: option })}
        >
          {label}
        </button>
      ))}
    </div>
  );
}
