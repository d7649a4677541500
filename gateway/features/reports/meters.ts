import { addMonths, type MeterSection } from '../../../core/history/report/index.ts';
import type { ReportRequest } from '../../../core/operations/reports.ts';
import { displayUnit } from '../../../core/protocol/units/index.ts';
import { metricLabel } from '../../../core/protocol/wording/words.ts';
import type { SiteView } from '../../history/index.ts';
import { eventsOf } from '../export/routes.ts';

/** The daily consumption and cost of a device's counters, as in an export. */
export async function meterSections(
  view: SiteView,
  { device, units }: ReportRequest,
  counters: string[],
  month: string,
) {
  const [sections, warnings] = [new Map<string, MeterSection>(), [] as string[]];
  const labelOf = (metric: string): string => view.setting(device, metric)?.label ?? metricLabel(metric);
  const request = {
    device: [device],
    metric: counters,
    from: month,
    to: addMonths(month, 1),
    every: '1d',
    onlyCounters: true,
    cost: true,
    itemize: true,
  };
  for await (const event of counters.length > 0 ? eventsOf(request, view) : []) {
    if (event.type === 'end') warnings.push(...event.warnings);
    for (const [fromMs, , metric, , , , count, net, stored, note, imported, exported, , ...bill] of event.type ===
    'rows'
      ? event.rows
      : []) {
      if (count !== null) continue;
      const { symbol: unit, show } = displayUnit(units ?? 'metric', '', String(stored));
      const [cost, currency, , standing, credit] = bill as [number, string | null, string, number, number];
      sections
        .getOrInsertComputed(`${metric} ${unit}`, () => ({ metric, label: labelOf(metric), unit, days: [] }))
        .days.push({
          fromMs,
          amount: net === null ? null : show(Number(imported ?? net)),
          ...(exported !== null && { exported: show(Number(exported)) }),
          ...(currency && { bill: { cost, currency, standing, credit } }),
          notes: String(note).split(' ').filter(Boolean),
        });
    }
  }
  const meters = [...sections.values()];
  for (const metric of counters)
    if (!meters.some((each) => each.metric === metric))
      meters.push({ metric, label: labelOf(metric), unit: '', days: [] });
  return { meters, warnings };
}
