import { isDeepStrictEqual } from 'node:util';
import { SETUP_SETTING } from '../../../core/device/setup/index.ts';
import { overlaysOf } from '../../../core/device/setup/sensors.ts';
import { APP_TRACK, FIRMWARE_TRACK } from '../../../core/device/updates/index.ts';
import { type Profile, profileSchema, type TypedProfile } from '../../../core/operations/profiles.ts';
import { mergePatch, parseShadowRequest } from '../../../core/protocol/index.ts';
import { SHADOW_BYTES_MAX } from '../../../core/protocol/shadow/document.ts';
import type { Plan } from '../../collections/index.ts';
import { compileFormula, type Formula, selectorOf, settingsOf, vouchedSelector } from '../../metrics/index.ts';
import { type Needs, TypedLimits } from '../../wiring/index.ts';
import { checkFormula, FORMULAS_MAX, unitOf } from '../metrics/site-formulas.ts';
import { checkChange, checkUnit, refuse } from '../metrics/site-metrics.ts';

export const PROFILES_MAX = 200;
/** Each version must fit into one value of the CRDT state. */
const BYTES_MAX = 32 * 1024;
export const RESERVED = [FIRMWARE_TRACK.wanted, APP_TRACK.wanted, SETUP_SETTING];

/** The profile as it is stored: in the stored units, and without empty parts. Throws USAGE and SHADOW_INVALID. */
export function checkedProfile(
  site: Needs<'devices' | 'settings' | 'state'>,
  given: TypedProfile,
  known: Profile | undefined,
  typing: { user: string; storedUnits?: boolean | undefined } | { plan: Plan },
): Profile {
  if (given.program && !vouchedSelector(given))
    refuse(
      `The profile ${given.name} selects only by model or firmware, which any device can claim. For a program, add names, a location or an attribute.`,
    );
  const { everyKey } = site.state.settings;
  const formulas = new Map<string, Formula>();
  const metrics = Object.entries(given.metrics ?? {}).flatMap(([metric, { offset, min, max, ...rest }]) => {
    const [setting, before] = [rest as NonNullable<Profile['metrics']>[string], known?.metrics?.[metric]];
    const limits = new TypedLimits(site, { ...typing, ...selectorOf(given), unit: setting.unit });
    Object.assign(setting, limits.setting(metric, { scale: setting.scale, offset, min, max }, before));
    if (setting.formula !== undefined) {
      setting.formula = limits.condition(setting.formula, before?.formula);
      const formula = compileFormula(everyKey, metric, { formula: setting.formula });
      checkFormula(formula);
      formulas.set(metric, formula);
      const unit = unitOf(formula.expression.root);
      // The unit that an earlier formula implied does not outlive it.
      const old = before?.formula && unitOf(compileFormula(everyKey, metric, before).expression.root);
      if (old && setting.unit === old && before.formula !== setting.formula) delete setting.unit;
      if (unit) setting.unit ??= unit;
    } else if (setting.maxAgeMs !== undefined) refuse(`maxAgeMs of ${metric} needs a formula.`);
    if (Object.keys(setting).length === 0) return [];
    checkChange({ metric, value: null, settings: {} }, setting);
    if (setting.unit) checkUnit(metric, setting.unit, undefined);
    return [[metric, setting] as const];
  });
  if (formulas.size > FORMULAS_MAX.device) refuse(`A profile may have ${FORMULAS_MAX.device} formulas.`);
  for (const [metric, formula] of formulas)
    if (site.state.formulas.cycleOf(formula, formulas)) refuse(`The formula of ${metric} depends on its own result.`);
  const shadow = mergePatch({}, given.shadow ?? {});
  parseShadowRequest({ state: { desired: shadow } });
  if (Buffer.byteLength(JSON.stringify(shadow)) > SHADOW_BYTES_MAX)
    refuse(`A profile may have ${SHADOW_BYTES_MAX} bytes of shadow settings.`);
  for (const name of RESERVED)
    if (Object.hasOwn(shadow, name)) refuse(`Lattice itself writes the shadow setting ${name}.`);
  const sensors = [...new Set(given.sensors?.map((each) => each.toLowerCase()))].filter((each) => each !== 'none');
  overlaysOf(sensors);
  const parts = Object.entries({ ...given, metrics: Object.fromEntries(metrics), shadow, sensors });
  const isEmpty = (value: unknown): boolean => [undefined, 0, [], {}].some((each) => isDeepStrictEqual(each, value));
  const profile = profileSchema.parse(Object.fromEntries(parts.filter(([, value]) => !isEmpty(value))));
  settingsOf(profile);
  if (Buffer.byteLength(JSON.stringify(profile)) > BYTES_MAX) refuse(`A profile may have ${BYTES_MAX} bytes.`);
  return profile;
}
