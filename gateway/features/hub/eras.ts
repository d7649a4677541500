import { minus } from '../../../core/base/time/index.ts';
import { ALL_TIME, clipped, type Era, meaningOf } from '../../../core/history/index.ts';
import { factsOf, type SiteView } from '../../history/index.ts';
import { ANY_DEVICE, type Description, type PastDescription } from './past-descriptions.ts';
import { type Devices, describeDevices } from './site-view.ts';

export type Descriptions = Description & { past?: PastDescription[] };

/** The site's present devices, followed by those that it had only before a reinstallation or restore. */
export function everyDevice({ devices, past = [] }: Descriptions): Devices {
  const all = new Map(devices);
  for (const [name, item] of past.flatMap((each) => [...each.devices])) if (!all.has(name)) all.set(name, item);
  return all;
}

/**
 * Builds a view of a site's history. A reinstallation or restore can change the site's time zone and device metadata, such as units, so
 * each period uses those that the site had then. A device without metadata in one period takes it from the next period that has some.
 */
export function describeHistory(site: string, described: Descriptions): Omit<SiteView, 'store' | 'clock'> {
  const { past = [], timeZone } = described;
  const view = { ...describeDevices(site, everyDevice(described)), timeZone };
  if (past.length === 0) return view;
  const rest = minus(
    [[ALL_TIME.fromMs, ALL_TIME.toMs]],
    past.flatMap(({ spans }) => spans),
  );
  const branches = [{ ...described, spans: rest, undescribed: new Set<string>() }, ...past].map((each) => ({
    ...each,
    view: { ...describeDevices(site, each.devices), timeZone: each.timeZone },
  }));
  const periods = branches
    .flatMap(({ spans }, age) =>
      spans.map(([from, to]) => clipped({ fromMs: Math.ceil(from), toMs: Math.ceil(to), age }, ALL_TIME)),
    )
    .sort((one, other) => one.fromMs - other.fromMs);
  const asOf = (atMs: number, device?: string): typeof view => {
    const { age = 0 } = periods.find(({ toMs }) => atMs < toMs) ?? {};
    const had = ({ devices, undescribed }: PastDescription): boolean =>
      device === undefined || devices.has(device) || undescribed.has(device) || undescribed.has(ANY_DEVICE);
    return (branches.slice(0, age + 1).findLast(had) ?? branches[age]!).view;
  };
  const erasOf = (device: string, metric: string): Era[] => {
    const eras: Era[] = [];
    for (const { fromMs, toMs } of periods) {
      const [of, last] = [asOf(fromMs, device), eras.at(-1)];
      const facts = meaningOf(metric, factsOf(metric, of.device(device), of.setting(device, metric)));
      const all = of.calibrations(device, metric).filter((each) => each.fromMs < toMs);
      // An era is a period in which a metric keeps its unit and kind. For a daily counter, a change of time zone also starts a new era,
      // since the counter then resets at a different midnight.
      const isSameKind = last?.facts.kind === facts.kind && (facts.kind !== 'daily' || last.timeZone === of.timeZone);
      if (isSameKind && last.facts.unit === facts.unit) {
        // The metric's unit and kind are unchanged, so extend the previous entry, `last`, over this period and add this period's
        // calibrations.
        const [first, before] = [all.findLast((each) => each.fromMs <= fromMs), last.calibrations.at(-1)];
        if (JSON.stringify(first) !== JSON.stringify(before)) last.calibrations.push({ ...first, fromMs });
        last.calibrations.push(...all.filter((each) => each.fromMs > fromMs));
        last.facts.isGuess &&= facts.isGuess;
        [last.toMs, last.timeZone] = [toMs, of.timeZone];
      } else eras.push({ fromMs, toMs, timeZone: of.timeZone, facts, calibrations: all });
    }
    return eras;
  };
  return { ...view, asOf, erasOf };
}
