import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import type { Meter, Price } from '../../core/history/index.ts';
import { meterSchema } from '../../core/operations/energy.ts';
import { priceSchema } from '../../core/operations/prices.ts';
import {
  type Override,
  overrideSchema,
  type SavedSettings,
  type SiteSettings,
  savedSettingsSchema,
} from '../../core/operations/settings.ts';
import { isTimeZone } from '../../core/protocol/index.ts';
import { fixedZoneIn } from '../../migrations/time-zone.ts';
import type { KeyValue } from '../cluster/coordination/index.ts';

export const PREFIX = 'lattice/site/';
export const KEYS = {
  /** Each setting has its own key, so that a damaged one does not affect the others. */
  value: (name: string) => `${PREFIX}values/${name}`,
  overrides: (gateway: string) => `${PREFIX}overrides/${gateway}`,
  userUnits: (username: string) => `${PREFIX}user-units/${username}`,
  /** The zone that the site began with. It is written once. */
  firstZone: `${PREFIX}first-zone`,
  formerZones: `${PREFIX}former-zones`,
  prices: `${PREFIX}prices`,
  meters: `${PREFIX}meters`,
  head: `${PREFIX}head`,
};

const formerZonesSchema = z.array(savedSettingsSchema.pick({ timeZone: true }).extend({ untilMs: z.number() }));

/** Skips an entry that it cannot read, since dropping the others could shorten the retention. */
const overridesSchema = z
  .array(z.unknown())
  .transform((all) => all.flatMap((each) => overrideSchema.safeParse(each).data ?? []));

export interface SettingsConfig {
  id: string;
  members: readonly string[];
  machines?: Record<string, string> | undefined;
  retention: { readingsDays?: number | undefined; storeHours?: number | undefined };
}

export interface SettingsRecord {
  saved: SavedSettings;
  /** The settings whose saved values are invalid, and therefore not in `saved`. */
  unreadable: string[];
  /** The settings that any gateway's settings.yaml overrides. */
  overrides: Override[];
  /** Applies while no zone is saved. Undefined until a gateway has stored it. */
  firstZone: string | undefined;
  /** The site's earlier time zones, oldest first, each with the time until which it applied. */
  formerZones: z.output<typeof formerZonesSchema>;
  /** Undefined if the saved prices are damaged. */
  prices: Price[] | undefined;
  meters: Meter[] | undefined;
  /** Whether the console's Home page shows the setup checklist. Undefined until the checklist is first requested. */
  hasChecklist: boolean | undefined;
  unitsOf(username: string): SavedSettings['units'];
}

/** The KV keys that a fixed zone voids. */
export const ZONE_KEYS = [KEYS.value('timeZone'), KEYS.formerZones];

export function recordOf(keyValues: readonly KeyValue[], config: SettingsConfig): SettingsRecord {
  const stored = (key: string) => keyValues.find((each) => each.key === key);
  const gateways = [config.id, ...config.members];
  const fixed = stored(KEYS.firstZone)
    ? undefined
    : fixedZoneIn(gateways.map((id) => stored(KEYS.overrides(id))?.value));
  const find = (key: string) => (fixed && ZONE_KEYS.includes(key) ? undefined : stored(key));
  const parse = <T>(key: string, schema: z.ZodType<T>) => tryParseJson(find(key)?.value ?? '', schema);
  const values = Object.entries(savedSettingsSchema.shape)
    .filter(([name]) => find(KEYS.value(name)))
    .map(([name, schema]) => [name, parse<unknown>(KEYS.value(name), schema)] as const);
  const others = config.members.filter((id) => id !== config.id);
  return {
    saved: Object.fromEntries(values.filter(([, value]) => value !== undefined)),
    unreadable: values.flatMap(([name, value]) => (value === undefined ? name : [])),
    overrides: [...overridesOf(config), ...others.flatMap((id) => parse(KEYS.overrides(id), overridesSchema) ?? [])],
    firstZone: fixed ?? parse(KEYS.firstZone, z.string().refine(isTimeZone)),
    formerZones: parse(KEYS.formerZones, formerZonesSchema) ?? [],
    prices: find(KEYS.prices) ? parse(KEYS.prices, priceSchema.array()) : [],
    meters: find(KEYS.meters) ? parse(KEYS.meters, meterSchema.array()) : [],
    hasChecklist: parse(KEYS.value('checklist'), z.boolean()),
    unitsOf: (username) => parse(KEYS.userUnits(username), savedSettingsSchema.shape.units),
  };
}

export function overridesOf({ id, machines, retention: { readingsDays, storeHours } }: SettingsConfig): Override[] {
  const named = (key: string, value: number | undefined): Override[] =>
    value === undefined ? [] : [{ name: 'retentionDays', value, key, node: machines?.[id] ?? id }];
  return [
    ...named('gateway.retention.readingsDays', readingsDays),
    ...named('store.retention.durationHours', storeHours && storeHours / 24),
  ];
}

export function inForce(
  { saved, overrides, firstZone }: SettingsRecord,
  config: SettingsConfig,
  defaultZone: string,
): SiteSettings {
  // Takes the longest retention that any gateway's settings.yaml names, so that no leader deletes readings that another gateway keeps.
  const named = overrides.map(({ value }) => value);
  const days = typeof saved.retentionDays === 'number' ? Math.max(saved.retentionDays, ...named) : saved.retentionDays;
  return {
    ...saved,
    timeZone: saved.timeZone ?? firstZone ?? defaultZone,
    retentionDays: config.retention.readingsDays ?? (config.retention.storeHours === undefined ? days : undefined),
    trustedProxies: saved.trustedProxies ?? [],
  };
}
