import { HOUR_MS } from '../../../core/base/time/units.ts';
import type { SpotReader } from '../../../core/history/index.ts';
import { MEASUREMENTS, ROLLUP_LEVELS, rollupField } from '../../../core/protocol/index.ts';
import { type Levels, measurementAt, type ViewContext } from './catalogue.ts';
import { plainFacts } from './sensor-list.ts';
import { Stored } from './stored.ts';
import { nsOf, rangeOf, tiersOf } from './tiers.ts';

const PARTS = ['last', 'min', 'max', 'sum', 'count'] as const;

/** Reads the metrics that hold a site's market prices. A metric that the user may not see yields no values. */
export function spotReader(context: ViewContext, site: string): SpotReader {
  return async function* ({ device, metric }, span, slotMs) {
    if (context.sees?.(site, device, metric) === false) return;
    const levels: Levels = {};
    for (const level of [undefined, ...ROLLUP_LEVELS]) {
      const measurement = measurementAt(context.home, level ?? 'raw', MEASUREMENTS.reading);
      const own = measurement
        ?.series()
        .filter(({ tags }) => tags.get('device') === device && tags.get('site') === site);
      if (measurement && own?.length) levels[level ?? 'raw'] = new Stored(context, measurement, own, level);
    }
    const sensor = { ...plainFacts(site, device, metric), levels };
    for (const { level, range } of await tiersOf(context, sensor, rangeOf(span), { isFinest: true })) {
      const widthMs = level === '1h' ? HOUR_MS : slotMs;
      const parts = PARTS.slice(0, widthMs > slotMs ? undefined : 3);
      const calls = parts.map(
        (part) => [widthMs > slotMs ? 'last' : part, level === 'raw' ? metric : rollupField(metric, part)] as const,
      );
      const found = (await levels[level]?.fold(calls, range, { lengthNs: nsOf(widthMs), offsetNs: 0n })) ?? [];
      yield (found[0] ?? []).map(({ window }, at) => {
        const [last = 0, min = last, max = last, sum = last, count = 1] = found.map((each) => Number(each[at]?.value));
        return { timeMs: window * widthMs, widthMs, min, max, sum, count, last };
      });
    }
  };
}
