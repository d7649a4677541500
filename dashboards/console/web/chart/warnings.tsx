import { ErrorMessage } from '../components/index.ts';

export function Problems({
  error,
  results = [],
}: {
  error: Error | undefined;
  results: { warnings?: string[] }[] | undefined;
}) {
  const warnings = new Set(results.flatMap((result) => result.warnings ?? []));
  if (error !== undefined || warnings.size === 0) return <ErrorMessage error={error} />;
  return (
    <p class="fault" role="alert">
      <b>This chart may be incomplete.</b> {[...warnings].join(' ')}
    </p>
  );
}
