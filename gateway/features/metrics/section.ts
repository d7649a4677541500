import { z } from 'zod';
import { meshName } from '../../../core/operations/devices.ts';
import { METRIC_SETTINGS } from '../../../core/operations/metrics.ts';
import { referencesOf } from '../../../core/protocol/expression/index.ts';
import { type MetricSetting, metricSettingSchema } from '../../../core/protocol/index.ts';
import { sentIn } from '../../../core/protocol/units/assumed.ts';
import { type Call, type Plan, type Section, section } from '../../collections/index.ts';
import { type Needs, TypedLimits } from '../../wiring/index.ts';
import { CONFIRMED_UNITS, type Confirmations, confirmationSchema } from './confirmations.ts';
import { checkFormulaCount, type SiteFormulas } from './site-formulas.ts';
import { refuse, type SiteMetrics } from './site-metrics.ts';

const { metric, offset, min, max } = METRIC_SETTINGS.set.body.shape;
const limits = { offset: offset.unwrap().unwrap(), min: min.unwrap().unwrap(), max: max.unwrap().unwrap() };
const schema = z.strictObject({
  device: meshName,
  metric,
  ...metricSettingSchema.shape,
  ...z.object(limits).partial().shape,
});
type Declared = z.output<typeof schema>;

const idOf = ({ device, metric }: { device: string; metric: string }): string => `${device}:${metric}`.normalize();

const inputsOf = ({ device, formula }: Partial<Declared> = {}) =>
  (formula ? referencesOf(formula) : []).map((input) => ({
    device: input.device ?? device ?? '',
    metric: input.metric,
  }));

/** Only a formula that reads nothing of its own device says whether that is virtual, since a site without the device cannot tell. */
function declaredOf(device: string, metric: string, { virtual = false, ...setting }: MetricSetting): Declared {
  const isApart =
    setting.formula !== undefined && inputsOf({ device, ...setting }).every((each) => each.device !== device);
  return { device, metric, ...setting, ...(isApart && { virtual }) };
}

/** A confirmed unit gives each device of its model such a setting, without which its readings would be in the wrong unit. */
const isConfirmed = ({ metric, sentIn }: Partial<Declared>, plan: Pick<Plan, 'after'>): boolean =>
  sentIn !== undefined &&
  plan
    .after('confirmedUnits')
    .values()
    .some((each) => each['metric'] === metric && each['sentIn'] === sentIn);

export function metricSections(
  site: Needs<'collections' | 'devices' | 'settings' | 'state'>,
  { metrics, formulas, confirmations }: { metrics: SiteMetrics; formulas: SiteFormulas; confirmations: Confirmations },
): Section[] {
  const [{ settings }, prefix] = [site.state, `${site.config.site}/`];
  const write = async (
    { device, metric, formula, virtual, maxAgeMs, ...options }: Declared,
    call: Call,
    known?: Declared,
  ) => {
    const params = { site: site.config.site, device };
    if (known?.formula && !formula) await call(METRIC_SETTINGS.remove, { params, body: { metric } });
    const both = { metric, storedUnits: true, mayWait: true };
    if (formula)
      await call(METRIC_SETTINGS.add, { params, body: { ...both, formula, virtual, ...(maxAgeMs && { maxAgeMs }) } });
    const {
      formula: _,
      virtual: __,
      maxAgeMs: ___,
      ...now
    } = settings.own(prefix + device)?.settings.get(metric) ?? {};
    const change = { ...Object.fromEntries(Object.keys(now).map((key) => [key, null])), ...options };
    if (Object.entries(change).some(([key, value]) => value !== Object(now)[key]))
      await call(METRIC_SETTINGS.set, { params, body: { ...both, ...change } });
  };
  const own = section({
    key: 'metrics',
    follows: ['settings', 'confirmedUnits'],
    schema,
    idOf,
    read: () =>
      [...settings.keys()].flatMap((key) =>
        Array.from((key.startsWith(prefix) && settings.own(key)?.settings) || [], ([metric, setting]) =>
          declaredOf(key.slice(prefix.length), metric, setting),
        ),
      ),
    check({ device, metric: typedName, ...typed }, plan, known) {
      const [metric, given] = [metrics.nameOf(device, typedName), typed as MetricSetting];
      if (known && isConfirmed(known, plan) && (typed.scale ?? typed.unit) === undefined) given.sentIn ??= known.sentIn;
      const limits = new TypedLimits(site, { devices: [device], unit: typed.unit, plan });
      Object.assign(given, limits.setting(metric, typed, known));
      if (given.formula === undefined && (given.maxAgeMs ?? given.virtual) !== undefined)
        refuse('maxAgeMs and virtual need a formula.');
      if (given.formula !== undefined) {
        const formula = limits.condition(given.formula, known?.formula);
        const request = { ...given, metric, formula, virtual: given.virtual ?? known?.virtual, mayWait: true };
        Object.assign(given, formulas.planned(device, request, false).setting);
        const paths = new Map(inputsOf({ device, formula }).map((input) => [idOf(input), idOf(input)]));
        // The iterator also visits the inputs that are added meanwhile.
        for (const [id, path] of paths)
          for (const next of inputsOf(plan.after<Declared>('metrics').get(id)).map(idOf))
            paths.getOrInsert(next, `${path} reads ${next}`);
        const cycle = paths.get(idOf({ device, metric }));
        if (cycle) refuse(`The formula would depend on its own result: it reads ${cycle}.`);
      }
      return declaredOf(device, metric, metrics.planned(device, metric, given));
    },
    checkAll(all) {
      const byDevice = Map.groupBy(
        all.filter(({ formula }) => formula),
        ({ device }) => device,
      );
      const counts = Array.from(byDevice.values(), ({ length }) => length);
      checkFormulaCount(
        Math.max(0, ...counts),
        counts.reduce((sum, count) => sum + count, 0),
      );
    },
    refs: (record) => (record.formula ? inputsOf(record) : [record]),
    write,
    remove: (known, call) => write({ device: known.device, metric: known.metric }, call, known),
    isKept: isConfirmed,
  });
  const confirmed = section({
    key: 'confirmedUnits',
    schema: confirmationSchema.strict().refine(({ model, rule }) => !model !== !rule, 'needs either model or rule'),
    idOf: ({ model, rule, metric }) => `${model ?? `rule ${rule}`}:${metric}`,
    read: async () => (await site.collections.of(CONFIRMED_UNITS).get()) ?? [],
    check: (unit) => sentIn(unit.metric, unit.sentIn) && unit,
    write: (unit, { actor }) =>
      confirmations.confirm(unit, { act: METRIC_SETTINGS.set.audit, details: { ...(unit as object), ...actor } }),
  });
  return [own, confirmed];
}
