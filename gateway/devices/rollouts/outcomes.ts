import { UPDATE_SETTING, updateReportSchema } from '../../../core/device/updates/index.ts';
import type { ShadowState } from '../../../core/protocol/index.ts';
import type { Outcome, Plan, Progress } from './core/index.ts';

/** A device's outcome, from its shadow's reported state. */
export function outcomeIn(
  reported: ShadowState,
  { name, version }: Pick<Plan, 'name' | 'version'>,
  { attempt }: Pick<Progress, 'attempt'>,
): Outcome {
  const { data: report } = updateReportSchema.safeParse(reported[UPDATE_SETTING]);
  // Ignores reports about another artifact.
  if (report === undefined || (report.name ?? name) !== name) return { is: 'waiting' };
  // Also counts a later version as updated, since the device may have received one meanwhile.
  if (report.state === 'done' && report.version >= version) return { is: 'updated' };
  const isOver = report.state === 'refused' || report.state === 'returned';
  if (!isOver || report.version !== version || report.attempt !== attempt) return { is: 'waiting' };
  return { is: 'failed', reason: `${report.code ?? ''} ${report.reason ?? ''}`.trim() };
}
