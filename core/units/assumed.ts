import { LatticeError } from '../errors/index.ts';
import { metricOf } from '../protocol/metrics.ts';
import { converterOf } from '../protocol/payload/units.ts';

/** The settings for a metric that is sent in `unit`. A known metric is converted from it, and any other takes it. Throws USAGE. */
export function sentIn(metric: string, unit: string): { scale?: number | null; offset?: number | null; unit?: string } {
  const [known, convert] = [metricOf(metric), converterOf(metric, unit)];
  if (known === undefined) return { unit };
  if (convert === undefined) throw new LatticeError('USAGE', `${metric} cannot be converted from ${unit}.`);
  const offset = convert(0) || null;
  const scale = Number((((convert(1e6) ?? 0) - (offset ?? 0)) / 1e6).toPrecision(12));
  return scale === 1 && offset === null ? { unit: known.symbol || unit, scale: null, offset } : { scale, offset };
}
