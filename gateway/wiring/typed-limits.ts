import type { Sees } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Profile } from '../../core/operations/profiles.ts';
import { type Amount, amountOf } from '../../core/protocol/amounts.ts';
import { type Selector, selects } from '../../core/protocol/devices/selector.ts';
import type { Reference } from '../../core/protocol/expression/index.ts';
import type { DeviceFacts, MetricSetting } from '../../core/protocol/index.ts';
import { locationKey } from '../../core/protocol/locations.ts';
import { metricOf } from '../../core/protocol/metrics.ts';
import { amountIn, displayUnit } from '../../core/protocol/units/index.ts';
import {
  conversionFor,
  hourly,
  type Limit,
  limitsIn,
  mapLimits,
  type Role,
  storedAmount,
} from '../../core/protocol/units/limits.ts';
import type { Plan } from '../collections/index.ts';
import { limitUnitOf, own } from '../devices/registry/quantity.ts';
import { byPrecedence, selectorOf, settingsOf } from '../metrics/index.ts';
import type { Services } from './services.ts';

type Parts = Pick<Services, 'settings' | 'devices'>;
type Typed = number | string;
type SettingLimit = 'offset' | 'min' | 'max';

/** The fields of an alert rule or an automation that hold limits. */
interface Rule<Hysteresis = number> {
  when?: string | undefined;
  until?: string | null | undefined;
  hysteresis?: Hysteresis | null | undefined;
}

interface Options extends Partial<Record<keyof Selector, readonly string[] | undefined>> {
  /** The user's own choice of units replaces the site's. */
  user?: string | undefined;
  storedUnits?: boolean | undefined;
  /** The devices whose units count, and may appear in a refusal. */
  sees?: Sees | undefined;
  /** The unit that the same request gives the metric. */
  unit?: string | null | undefined;
  /** A site file, whose units replace the site's and the metrics' own. */
  plan?: Plan | undefined;
}

/** A selection's units are taken from this many of its devices. */
const DEVICES_MAX = 1_000;

/**
 * Converts the limits of one request to the stored units, in which every record keeps them. A bare number is refused where the user sees
 * other units, since 41 could then mean either, unless the record already has that number. Its methods throw USAGE.
 */
export class TypedLimits {
  readonly #site: Parts;
  readonly #options: Options;
  #selected: string[] | undefined;

  constructor(site: Parts, options: Options = {}) {
    [this.#site, this.#options] = [site, options.plan?.storedUnits ? { ...options, storedUnits: true } : options];
  }

  /** For a rule, whose devices and limits may depend on their labels. */
  static async of(site: Parts, options: Options): Promise<TypedLimits> {
    await site.devices.labels.load();
    return new TypedLimits(site, options);
  }

  /** Adds a rule's limits as the user sees them. Only a device that it names is looked up, since lists are read often. */
  static shown<T extends Rule & Pick<Options, 'devices'>>(site: Parts, rule: T, user: string): T {
    const devices = [rule.devices?.find((name) => !name.includes('*')) ?? ''];
    const limits = new TypedLimits(site, { user, devices });
    return limits.#system() === 'us' ? { ...rule, shown: limits.#shown(rule) } : rule;
  }

  rule<T extends Rule<Typed> & Pick<Options, 'storedUnits'>>({ storedUnits: _, ...rule }: T, known: Rule = {}) {
    const converted = rule as Omit<T, 'storedUnits' | 'hysteresis'> & { hysteresis?: Exclude<T['hysteresis'], string> };
    const { when = known.when, hysteresis } = rule as Rule<Typed>;
    for (const key of ['when', 'until'] as const) {
      const text = (rule as Rule)[key];
      if (text) Object.assign(converted, { [key]: this.condition(text, known.when, known.until) });
    }
    if (hysteresis === undefined || hysteresis === null) return converted;
    const subject = limitsIn(when).find(({ role }) => role)?.role?.subject;
    const stored = this.amount(hysteresis, subject && { subject, weight: 0 }, known.hysteresis);
    if (stored < 0) refuse('A hysteresis cannot be negative.');
    return Object.assign(converted, { hysteresis: stored });
  }

  /** `known` are the conditions that the record has now. */
  condition(text: string, ...known: (string | null | undefined)[]): string {
    const kept = known.flatMap(limitsIn);
    return mapLimits(text, ({ attribute, ...limit }) => {
      if (attribute !== undefined) return undefined;
      const same = kept.flatMap((each) => (isAlike(each, limit) ? each.value : []));
      const stored = this.#stored(limit, same);
      return limit.symbol === undefined ? undefined : stored;
    });
  }

  amount(typed: Typed, role: Role | undefined, known?: number | null): number {
    const amount =
      amountOf(String(typed)) ?? refuse(`${typed} is not a number. Write it as in 5, or with a unit as in 41 °F.`);
    return this.#stored({ ...amount, role }, typeof known === 'number' ? [known] : []);
  }

  /** The `offset`, `min` and `max` that a metric's setting has. Null, which clears one, stays. */
  setting<Cleared extends null = never>(
    metric: string,
    given: Partial<Record<SettingLimit, Typed | Cleared | undefined>> & { scale?: unknown },
    known?: Partial<Record<SettingLimit, unknown>>,
  ): Partial<Record<SettingLimit, number | Cleared>> {
    const converted = (['offset', 'min', 'max'] as const).flatMap((key) => {
      const [typed, role] = [given[key], { subject: { metric }, weight: key === 'offset' ? 0 : 1 }];
      // Together with a scale, an offset is part of a conversion to the stored unit.
      const isPlain = typed === null || (key === 'offset' && given.scale && typeof typed === 'number');
      return typed === undefined
        ? []
        : [[key, isPlain ? typed : this.amount(typed as Typed, role, known?.[key] as number)]];
    });
    return Object.fromEntries(converted);
  }

  /** The `above`, `below` and `value` of a request that selects readings. A bare `value` is one as it is stored. */
  range<T extends Partial<Record<'above' | 'below' | 'value', Typed | undefined>> & Pick<Options, 'storedUnits'>>({
    storedUnits: _,
    ...request
  }: T & { metric?: string[] | undefined }) {
    for (const key of ['above', 'below', 'value'] as const) {
      const typed = (request as T)[key];
      if (typed === undefined) continue;
      const known = key === 'value' ? Number(typed) : undefined;
      const roles = (request as { metric?: string[] }).metric?.map((metric) => ({ subject: { metric }, weight: 1 }));
      const [stored, ...others] = new Set(
        (roles?.length ? roles : [undefined]).map((role) => this.amount(typed, role, known)),
      );
      if (others.length > 0) refuse('These metrics have different units. Name one of them.');
      Object.assign(request, { [key]: stored });
    }
    return request as {
      [Key in keyof typeof request]: Key extends 'above' | 'below' | 'value' ? number | undefined : T[Key & keyof T];
    };
  }

  /** Checks the attributes that an alert rule reads, except those that it already read from the same device. */
  checkRule({ when, until }: Rule<Typed>, known?: Rule & { selector: Selector }): void {
    const { labels, factsOf } = this.#site.devices;
    const kept = [known?.when, known?.until].flatMap(limitsIn);
    const [selector, planned] = [this.#selector(), this.#options.plan?.after<DeviceFacts>('labels')];
    for (const limit of [when ?? known?.when, until === undefined ? known?.until : until].flatMap(limitsIn)) {
      if (limit.attribute === undefined) continue;
      const wasRead = kept.some((each) => each.attribute === limit.attribute && isAlike(each, limit));
      // A fleet has few different limits, and looking up a device's units is slow.
      const checked = new Set<string | undefined>([undefined]);
      for (const device of planned?.keys() ?? labels.devices()) {
        const [present, label, key] = [factsOf(device), planned?.get(device), locationKey(limit.attribute)];
        const facts = label ? { ...present, location: label.location, attributes: label.attributes } : present;
        const text = own(facts.attributes, key);
        if (checked.has(text) || !selects(selector, device, facts)) continue;
        if (wasRead && text === own(present.attributes, key) && selects(known!.selector, device, present)) continue;
        checked.add(text);
        this.checkAttribute(limit, device, text);
      }
    }
  }

  /** Checks a device's value for an attribute that a condition reads. Text that is no amount is left to the rule's warnings. */
  checkAttribute({ attribute, role }: Limit, device: string, text = ''): void {
    const amount = amountOf(text);
    // An attribute is stored as it was typed, so a site file's `storedUnits` does not cover it.
    const plan = this.#options.plan && { ...this.#options.plan, storedUnits: false };
    try {
      if (amount)
        new TypedLimits(this.#site, { user: this.#options.user, devices: [device], plan }).#stored(
          { ...hourly(amount, role), role },
          [],
        );
    } catch (error) {
      if (!(error instanceof LatticeError) || error.code !== 'USAGE') throw error;
      refuse(`The attribute ${attribute} of ${device} is a rule's limit. ${error.message}`);
    }
  }

  /** The limits in US units, in a form that `rule` takes back. */
  #shown({ when, until, hysteresis }: Rule): { when?: string; until?: string; hysteresis?: string } {
    const text = (value: number, role: Role | undefined): string | undefined => {
      const shown = role && shownUnit(this.#unitsOf(role.subject, false)[0], role);
      return shown && amountIn(shown, value);
    };
    const all = (condition: string): string =>
      mapLimits(condition, ({ value, role, attribute }) => (attribute ? undefined : text(value, role)));
    const subject = limitsIn(when).find(({ role }) => role)?.role?.subject;
    const margin = hysteresis && subject && text(hysteresis, { subject, weight: 0 });
    return {
      ...(when && { when: all(when) }),
      ...(until && { until: all(until) }),
      ...(margin && { hysteresis: margin }),
    };
  }

  #stored({ role, ...amount }: Amount & { role: Role | undefined }, kept: number[]): number {
    const { value, symbol } = amount;
    if (symbol === undefined && (this.#options.storedUnits || kept.includes(value) || this.#system() === 'metric'))
      return value;
    const [units, metric] = [role ? this.#unitsOf(role.subject) : [], role?.subject.metric];
    if (symbol === undefined) {
      const unit = units.find((each) => (shownUnit(each, role)?.show(value) ?? value) !== value);
      if (unit === undefined) return value;
      if (this.#system() === undefined) throw new LatticeError('SETTINGS_NOT_LOADED', 'The units are not loaded yet.');
      const [shown, stored] = (['us', 'metric'] as const).map((system) => displayUnit(system, '', unit).symbol);
      const other = amountIn(shownUnit(unit, role)!, value);
      refuse(
        `${metric} is shown in ${shown} but stored in ${stored}, so ${value} needs a unit. Write ${value} ${shown}, or ${value} ${stored} (${other}).`,
      );
    }
    if (role === undefined) refuse(`Write ${value} ${symbol} without a unit, since it is not compared with a metric.`);
    if (units.length === 0)
      return symbol === '%'
        ? value
        : refuse(`The unit of ${metric} is not known. Set its unit, or write ${value} without one.`);
    const [stored, ...others] = new Set(units.map((unit) => storedAmount(amount, unit, role.weight)));
    const symbols = units.map((unit) => displayUnit('metric', '', unit).symbol).join(' and ');
    if (others.length > 0) refuse(`These devices store ${metric} in ${symbols}. Give them separate limits.`);
    if (stored === undefined) refuse(`${value} ${symbol} cannot be compared with ${metric}, which is in ${symbols}.`);
    // A limit that was shown rounded, and typed back, keeps its exact value.
    const shown = shownUnit(units[0], role);
    return kept.find((each) => shown?.symbol === symbol && shown.field(each) === value) ?? stored;
  }

  /** Undefined while the settings are not loaded. */
  #system() {
    const [{ state, record, current }, { user = '', plan }] = [this.#site.settings, this.#options];
    if (plan) return plan.after<typeof current>('settings').get('')?.units ?? 'metric';
    return state === 'unloaded' ? undefined : (record.unitsOf(user) ?? current.units ?? 'metric');
  }

  /** The units in which the selected devices store a metric. While none of them has it, a profile or its name decides. */
  #unitsOf({ metric, device }: Reference, mayGuess = true): string[] {
    if (this.#options.unit) return [this.#options.unit];
    const having = (metric.startsWith('any ') ? [] : device === undefined ? this.#devices() : [device])
      .filter((name) => this.#options.sees?.(name, metric) !== false)
      .flatMap((name) => {
        const entry = this.#site.devices.entry(name);
        const unit = plannedSetting({ ...this.#site, plan: this.#options.plan }, name, metric)?.unit;
        const isReported = entry !== undefined && Object.hasOwn(entry.metrics, metric);
        if (unit && !(isReported && own(entry.units, metric))) return { units: { [metric]: unit } };
        return isReported ? entry : [];
      });
    // A rule may come before its devices, whose profile already knows the unit.
    const profiles = having[0] ? [] : plannedProfiles({ ...this.#site, plan: this.#options.plan }, metric);
    for (const unit of profiles.flatMap(({ metrics }) => own(metrics, metric)?.unit ?? []))
      having.push({ units: { [metric]: unit } });
    if (having.length === 0 && !mayGuess && !metricOf(metric.replace('any ', ''))) return [];
    return [...new Set((having.length > 0 ? having : [undefined]).flatMap((each) => limitUnitOf(metric, each) || []))];
  }

  #selector(): Selector {
    const { devices = [], exclude = [], locations = [], where } = this.#options;
    return {
      devices: devices.length > 0 ? [...devices] : ['*'],
      exclude: [...exclude],
      locations: [...locations],
      where,
    };
  }

  #devices(): string[] {
    const [{ eachName, labels, factsOf }, selector] = [this.#site.devices, this.#selector()];
    if (!selector.devices.join().includes('*')) return [...selector.devices];
    const needsFacts = selector.locations.length > 0 || selector.where !== undefined;
    const planned = (this.#options.plan?.after<{ device: string }>('metrics') ?? new Map())
      .values()
      .map((each) => each.device);
    this.#selected ??= Iterator.concat(eachName(), labels.devices(), planned)
      .filter((name) => selects(selector, name, needsFacts ? factsOf(name) : undefined))
      .take(DEVICES_MAX)
      .toArray();
    return this.#selected;
  }
}

/** A metric's settings once a site file is applied, or else at present. */
export function plannedSetting(
  { devices, plan }: Pick<Services, 'devices'> & Pick<Options, 'plan'>,
  device: string,
  metric: string,
) {
  const planned = plan?.after<MetricSetting>('metrics').get(`${device}:${metric}`.normalize());
  const inherited = (plan ? plannedProfiles({ devices, plan }, metric) : [])
    .filter((profile) => selects(selectorOf(profile), device, devices.factsOf(device)))
    .flatMap((profile) => settingsOf(profile).flatMap(([name, setting]) => (name === metric ? setting : [])));
  const given = planned ?? devices.settingOf(device, metric);
  return inherited.length === 0 ? given : (Object.assign({}, ...inherited.reverse(), given) as MetricSetting);
}

/** The profiles that have settings for a metric once a site file is applied, or else at present. The one that wins comes first. */
function plannedProfiles(
  { devices, plan }: Pick<Services, 'devices'> & Pick<Options, 'plan'>,
  metric: string,
): Profile[] {
  const all = plan ? [...plan.after<Profile>('profiles').values()] : devices.profiles();
  return all.filter(({ metrics }) => own(metrics, metric)).sort(byPrecedence);
}

const shownUnit = (unit: string | undefined, role: Role | undefined) =>
  conversionFor(displayUnit('us', '', unit), role);

/** Whether a new limit is in the unit of a stored one: it is on the same metric, or widens that to `any QUANTITY`. */
function isAlike({ role: old }: Limit, { role }: Limit): boolean {
  const [before = '', after = ''] = [old?.subject.metric, role?.subject.metric];
  if (!Object.is(old?.weight, role?.weight)) return false;
  return before === after || (after.startsWith('any ') && limitUnitOf(before) === limitUnitOf(after));
}

function refuse(reason: string): never {
  throw new LatticeError('USAGE', reason);
}
