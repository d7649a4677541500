import { messageOf } from '../../base/errors/index.ts';
import { guessedKindOf, type NumberKind, statedKindOf } from '../../protocol/devices/number-kinds.ts';
import { metricOf } from '../../protocol/metrics.ts';

/** `kind` is set if the file's values show it. */
export type MetricUnit = { site: string; device: string; metric: string; unit: string; kind?: NumberKind };
type Setting = { unit?: string | undefined; kind?: NumberKind | 'event' | undefined; counter?: boolean | undefined };
type Listed = { device: string; metric: string; value?: unknown; unit?: string | undefined; settings: Setting };
export type UnitChange = Omit<MetricUnit, 'unit'> & { unit?: string };

export const isMeterUnit = (unit: string): boolean => /^(?:[kM]?Wh|(?:m|ft)[3³]|[lL]|gal)$/.test(unit);

/** Gives each imported metric its unit and kind, unless the site has them. Returns a warning for each that differs or fails. */
export async function saveUnits(
  units: readonly MetricUnit[],
  list: () => Promise<Listed[]>,
  set: (change: UnitChange) => Promise<unknown>,
): Promise<string[]> {
  const warnings: string[] = [];
  let listed: Promise<Map<string, Listed>> | undefined;
  for (const { unit, kind, ...key } of units) {
    const name = `${key.metric} of ${key.device}`;
    const isDefault = metricOf(key.metric) !== undefined && kind === guessedKindOf(key.metric);
    try {
      listed ??= list().then((all) => new Map(all.map((one) => [`${one.metric} of ${one.device}`, one])));
      const known = await listed;
      const { settings = {}, unit: ownUnit = settings.unit, value = null }: Partial<Listed> = known.get(name) ?? {};
      // A file never changes the kind of a live metric.
      const ownKind =
        statedKindOf(key.metric, settings) ?? (value === null ? undefined : guessedKindOf(key.metric, ownUnit));
      const change = { ...(!ownUnit && { unit }), ...(kind && !ownKind && { kind }) };
      if (!isDefault && (change.unit ?? change.kind)) await set({ ...key, ...change });
      known.set(name, { ...key, value, unit: ownUnit, settings: { ...settings, ...change } });
      if (ownUnit && ownUnit.normalize('NFKC') !== unit.normalize('NFKC'))
        warnings.push(`${name} is in ${ownUnit} here, but its values in ${unit} were not converted`);
      if (kind && ownKind && ownKind !== kind)
        warnings.push(`${name} keeps its kind, although the file's values look like the kind ${kind}`);
    } catch (error) {
      if (isDefault) continue;
      warnings.push(`${name} did not get its unit, ${unit}${kind ? `, and kind, ${kind}` : ''}: ${messageOf(error)}`);
    }
  }
  return warnings;
}
