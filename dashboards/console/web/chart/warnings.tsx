import type { Histories } from './history.ts';

export function HistoryWarnings({ data }: { data: Histories | undefined }) {
  const warnings = new Set(data?.histories.flatMap((history) => history.warnings ?? []));
  if (warnings.size === 0) return null;
  return (
    <p class="fault" role="alert">
      <b>This chart may be incomplete.</b> {[...warnings].join(' ')}
    </p>
  );
}
