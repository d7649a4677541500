import type { ComponentChildren } from 'preact';
import { useContext, useId, useLayoutEffect } from 'preact/hooks';
import { ApiError } from '../api.ts';
import { explain, plainText } from '../errors.ts';
import type { Resource } from '../hooks.ts';
import { useOverview } from '../live.ts';
import { useSite } from '../site.ts';
import { FormContext } from './form.tsx';

export type Tone = 'ok' | 'warn' | 'bad' | 'idle';

interface SectionProps {
  hint?: ComponentChildren;
  /** Controls at the right of the heading. */
  actions?: ComponentChildren;
  children?: ComponentChildren;
}

/** The root of every page; sets the heading and the tab's title. */
export function Page({ title, hint, actions, children }: SectionProps & { title: string }) {
  return (
    <>
      <DocumentTitle title={title} />
      <div class="page-head">
        <h1 tabIndex={-1}>{title}</h1>
        {hint && <p class="hint">{hint}</p>}
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </>
  );
}

function DocumentTitle({ title }: { title: string }) {
  const own = useOverview()?.site;
  const site = useSite() ?? own;
  useLayoutEffect(() => {
    document.title = [title, site, 'Lattice'].filter(Boolean).join(' · ');
  }, [title, site]);
  return null;
}

/** Links to the parts of a page, each of which has its own URL. */
export function Tabs<Tab extends { path: string; label: string }>(props: {
  label: string;
  tabs: readonly Tab[];
  isCurrent: (tab: Tab) => boolean;
}) {
  return (
    <nav class="tabs" aria-label={props.label}>
      {props.tabs.map((tab) => (
        <a key={tab.path} href={tab.path} aria-current={props.isCurrent(tab) ? 'page' : undefined}>
          {tab.label}
        </a>
      ))}
    </nav>
  );
}

/** Tables reach the card's edges; wrap other content in `<div class="card-body">`. */
export function Card({ title, hint, actions, children, id }: SectionProps & { title?: string; id?: string }) {
  const titleId = useId();
  return (
    <section class="card" id={id} aria-labelledby={title === undefined ? undefined : titleId}>
      {(title || actions) && (
        <div class="card-head">
          {title && <h2 id={titleId}>{title}</h2>}
          {hint && <p class="hint">{hint}</p>}
          {actions && <div class="actions">{actions}</div>}
        </div>
      )}
      {children}
    </section>
  );
}

/** An empty state; the children suggest the next step. */
export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <p class={children ? 'empty-title' : undefined}>{title}</p>
      {children}
    </div>
  );
}

export function ErrorMessage({ error }: { error: Error | undefined }) {
  const { fault } = useContext(FormContext);
  if (error === undefined) return null;
  const { field, text } = fault?.error === error ? fault : explain(error);
  if (field !== undefined) return null;
  const { code, remedy = '' } = error instanceof ApiError && error.code !== 'USAGE' ? error : {};
  return (
    <p class="fault" role="alert" title={code && `${code}: ${remedy}`}>
      <b class={text.includes('\n') ? 'lines' : undefined}>{text}</b>{' '}
      {code !== 'REFUSED_FOR_SAFETY' && plainText(remedy).replaceAll('`', '')}
    </p>
  );
}

export function Loaded<Data>(props: { resource: Resource<Data>; children: (data: Data) => ComponentChildren }) {
  const { data, error } = props.resource;
  return (
    <>
      <ErrorMessage error={error} />
      {data === undefined ? error === undefined && <Empty title="Loading…" /> : props.children(data)}
    </>
  );
}

export function Badge({ tone = 'idle', children }: { tone?: Tone; children: ComponentChildren }) {
  return (
    <span class="badge" data-tone={tone}>
      {children}
    </span>
  );
}

export function Facts({ items }: { items: readonly (readonly [label: string, value: ComponentChildren])[] }) {
  return (
    <dl class="facts">
      {items.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
