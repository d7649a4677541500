import { messageOf } from '../errors/index.ts';

export type MetricUnit = { site: string; device: string; metric: string; unit: string };
type Listed = { device: string; metric: string; unit?: string | undefined; settings: { unit?: string | undefined } };

/** Gives each imported metric its unit from the file, unless the site has one. Returns a warning for each that differs or fails. */
export async function saveUnits(
  units: readonly MetricUnit[],
  list: () => Promise<Listed[]>,
  set: (unit: MetricUnit) => Promise<unknown>,
): Promise<string[]> {
  const warnings: string[] = [];
  let listed: Promise<Map<string, string | undefined>> | undefined;
  for (const each of units) {
    const name = `${each.metric} of ${each.device}`;
    try {
      listed ??= list().then(
        (all) => new Map(all.map((one) => [`${one.metric} of ${one.device}`, one.unit ?? one.settings.unit])),
      );
      const known = await listed;
      if (known.get(name) === undefined) await set(each).then(() => known.set(name, each.unit));
      if (known.get(name) !== each.unit)
        warnings.push(`${name} is in ${known.get(name)} here, but its values in ${each.unit} were not converted`);
    } catch (error) {
      warnings.push(`${name} did not get its unit, ${each.unit}: ${messageOf(error)}`);
    }
  }
  return warnings;
}
