import type { Histories } from './history.ts';

/** The store's warnings about a chart's data, such as damage. */
export function HistoryWarnings({ data }: { data: Histories | undefined }) {
  const warnings = new Set(data?.histories.flatMap((history) => history.warnings ?? []));
  if (warnings.size === 0) return null;
  return (
    <p class="fault" role="alert">
      <b>This chart may be incomplete.</b> {[...warnings].join(' ')}
    </p>
  );
}
