import { ALL_TIME, clipped, type Era, meaningOf } from '../../core/history/index.ts';
import { minus } from '../../core/time/index.ts';
import { factsOf, type SiteView } from '../api/index.ts';
import type { Description, PastDescription } from './past-descriptions.ts';
import { type Devices, describeDevices } from './site-view.ts';

export type Descriptions = Description & { past?: PastDescription[] };

/** The present devices, and then those that only an ended branch had. */
export function everyDevice({ devices, past = [] }: Descriptions): Devices {
  const all = new Map(devices);
  for (const [name, item] of past.flatMap((each) => [...each.devices])) if (!all.has(name)) all.set(name, item);
  return all;
}

/** Describes each period of a site's history as the branch did that sent it. A device that the branch lacked is described as now. */
export function describeHistory(site: string, described: Descriptions): Omit<SiteView, 'store' | 'clock'> {
  const { past = [], timeZone } = described;
  const view = { ...describeDevices(site, everyDevice(described)), timeZone };
  if (past.length === 0) return view;
  const present = { ...describeDevices(site, described.devices), timeZone };
  const rest = minus(
    [[ALL_TIME.fromMs, ALL_TIME.toMs]],
    past.flatMap(({ spans }) => spans),
  );
  const periods = past
    .map(({ spans, devices, timeZone }) => ({ spans, of: { ...describeDevices(site, devices), timeZone } }))
    .concat({ spans: rest, of: present })
    .flatMap(({ spans, of }) =>
      spans.map(([from, to]) => clipped({ fromMs: Math.ceil(from), toMs: Math.ceil(to), of }, ALL_TIME)),
    )
    .sort((one, other) => one.fromMs - other.fromMs);
  const asOf = (atMs: number, device?: string): typeof view => {
    const { of = present } = periods.find(({ toMs }) => atMs < toMs) ?? {};
    return device === undefined || of.device(device) || !present.device(device) ? of : present;
  };
  const erasOf = (device: string, metric: string): Era[] => {
    const eras: Era[] = [];
    for (const { fromMs, toMs } of periods) {
      const [of, last] = [asOf(fromMs, device), eras.at(-1)];
      const facts = meaningOf(metric, factsOf(metric, of.device(device), of.setting(device, metric)));
      const all = of.calibrations(device, metric).filter((each) => each.fromMs < toMs);
      if (last?.timeZone === of.timeZone && last.facts.unit === facts.unit && last.facts.kind === facts.kind) {
        // The meter is counted on, with the calibrations of each period.
        const [first, before] = [all.findLast((each) => each.fromMs <= fromMs), last.calibrations.at(-1)];
        if (JSON.stringify(first) !== JSON.stringify(before)) last.calibrations.push({ ...first, fromMs });
        last.calibrations.push(...all.filter((each) => each.fromMs > fromMs));
        last.facts.isGuess &&= facts.isGuess;
        last.toMs = toMs;
      } else eras.push({ fromMs, toMs, timeZone: of.timeZone, facts, calibrations: all });
    }
    return eras;
  };
  return { ...view, asOf, erasOf };
}
