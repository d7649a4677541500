import { z } from 'zod';
import type { Summary } from './fleet-stats.ts';

/** Limits for a run; exceeding one gives exit code 1. */
export const budgetsSchema = z.strictObject({
  lossMax: z.number().min(0).max(1).optional().describe('Fraction of readings that may be lost or dropped.'),
  latencyP99MsMax: z.number().positive().optional().describe('p99 latency to the subscriber, else to the broker.'),
});
export type Budgets = z.infer<typeof budgetsSchema>;

export function exceededBudgets({ lossMax, latencyP99MsMax }: Budgets, summary: Summary): string[] {
  const exceeded: string[] = [];
  const lost = summary.outstanding + summary.dropped + (summary.received?.lost ?? 0);
  const loss = summary.sent === 0 ? 0 : lost / summary.sent;
  if (lossMax !== undefined && loss > lossMax) {
    exceeded.push(`lossMax: ${lost} of ${summary.sent} readings did not arrive, ${loss.toPrecision(2)} > ${lossMax}`);
  }
  const { p99 } = (summary.received ?? summary).latencyMs;
  if (latencyP99MsMax !== undefined && p99 > latencyP99MsMax) {
    exceeded.push(`latencyP99MsMax: ${p99.toFixed(1)} ms > ${latencyP99MsMax} ms`);
  }
  return exceeded;
}
