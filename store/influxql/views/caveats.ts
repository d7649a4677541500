import type { Selected } from '../computed.ts';
import type { ViewContext } from './catalogue.ts';
import type { Facts } from './sensor-list.ts';
import type { SeriesOf } from './series.ts';

/** The warnings that depend on which sensors a statement selects and combines. */
export function caveatsOf({ groups, calls, fromNs }: Selected, { hasExpired }: ViewContext): string[] {
  const [texts, merged] = [[] as string[], groups.filter(({ length }) => length > 1)];
  const sensors = groups.flat().map((series) => (series as SeriesOf<Facts>).sensor);
  if (sensors.some(({ isListed }) => !isListed))
    texts.push('some devices are not in the sensor list, so their labels, states and some quantities are unknown');
  if (sensors.some(({ startNs }) => startNs > fromNs)) texts.push('readings from before a change of unit are omitted');
  if (hasExpired && merged.length > 0 && calls.includes('last'))
    texts.push('rollups do not say which of several sensors was last; GROUP BY "sensor"');
  return texts;
}
