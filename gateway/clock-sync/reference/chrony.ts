import type { Discipline } from './discipline.ts';
import type { RunCommand } from './run-command.ts';

/** The reference id in `local` mode, where chronyd follows its own clock. */
const REFID_LOCAL = '7F7F0101';
const FIELDS = 14;

/** Returns `unavailable`, with the reason, if no local chronyd responds. */
export async function askChrony(run: RunCommand): Promise<Discipline | { unavailable: string }> {
  // -n skips reverse DNS lookups.
  const outcome = await run('chronyc', ['-n', '-c', 'tracking']);
  return 'failed' in outcome ? { unavailable: outcome.failed } : parseTracking(outcome.stdout);
}

/**
 * Parses `chronyc -c tracking`: refid, address, stratum, reference time, system time, last offset, RMS offset, frequency,
 * residual frequency, skew, root delay, root dispersion, update interval, leap status; times in s. chronyc(1) bounds the error by
 * the root dispersion, half the root delay and the pending correction (system time). We add the last offset, which shows how far
 * the clock drifts between updates.
 */
export function parseTracking(csv: string): Discipline {
  const fields = csv.trim().split(',');
  if (fields.length !== FIELDS)
    return { refused: `chronyc tracking returned ${fields.length} fields; expected ${FIELDS}` };
  const [refid, address, stratum, , systemTime, lastOffset, , , , , rootDelay, rootDispersion, , leap] = fields;
  if (leap === 'Not synchronised') return { refused: 'chronyd is not synchronised' };
  if (refid === REFID_LOCAL) return { refused: 'chronyd uses its local clock and has no reference' };
  const numbers = [stratum, systemTime, lastOffset, rootDelay, rootDispersion].map(numberOf);
  const [stratumNumber = NaN, leftS = NaN, lastOffsetS = NaN, rootDelayS = NaN, rootDispersionS = NaN] = numbers;
  const uncertaintyMs = (rootDispersionS + rootDelayS / 2 + Math.abs(leftS) + Math.abs(lastOffsetS)) * 1_000;
  if (!Number.isInteger(stratumNumber) || !Number.isFinite(uncertaintyMs)) {
    return { refused: 'chronyc tracking returned a non-numeric value' };
  }
  return { source: `chrony ${address || refid}`, stratum: stratumNumber, uncertaintyMs };
}

function numberOf(field: string | undefined): number {
  return field === undefined || field.trim() === '' ? NaN : Number(field);
}
