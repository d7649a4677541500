/* How a list of devices is searched and sorted. This file does not import zod, so that the console's browser code can use it. */
import type { DeviceMeta } from '../device-meta.ts';
import { type Attributes, type DeviceFacts, matchesWhere, parseTerm, splitTerms } from './selector.ts';

/** `id` is the natural order of names, in which 2 comes before 10. `worst` has alarms first, then offline and silent devices. */
export const DEVICE_SORTS = ['id', 'name', 'location', 'state', 'lastSeen', 'interval', 'worst'] as const;
export type DeviceSort = (typeof DEVICE_SORTS)[number];

export interface ListedDevice {
  device: string;
  label?: string | undefined;
  location?: string | undefined;
  attributes?: Attributes | undefined;
  meta?: DeviceMeta | undefined;
  lastSeenMs?: number | undefined;
}

export const displayNameOf = ({ device, label, meta }: ListedDevice): string => label || meta?.name || device;

export function factsOfListed({ location, attributes, meta }: Omit<ListedDevice, 'device'>): DeviceFacts {
  const model = meta?.model === 'unknown' ? undefined : meta?.model;
  return { location, attributes, area: meta?.area, model, firmware: meta?.software };
}

/** Splits a search into the selector's terms and the words before them. */
export function parseSearch(query: string): { where: string[]; words: string[] } {
  const { where = [], plain = [] } = Object.groupBy(splitTerms(query), (part) => (parseTerm(part) ? 'where' : 'plain'));
  return { where, words: plain.join(' ').normalize().toLowerCase().split(/\s+/).filter(Boolean) };
}

/**
 * The devices that match the terms and contain every word. A number or a letter, as in `Store 01` or `Hall B`, occurs almost everywhere, so
 * it must follow the word before it, provided that some device has that phrase.
 */
export function searched<Device extends ListedDevice>(devices: Device[], query: string): Device[] {
  const { where, words } = parseSearch(query);
  const texts = words.length > 0 ? devices.map(searchText) : [];
  const tests = words.map((word, at) => {
    const phrase = `${words[at - 1]} ${word}`;
    const hasPhrase = (text: string): boolean => text.includes(phrase);
    const hasWholePhrase = (text: string): boolean =>
      hasPhrase(text) && text.split(phrase).some((rest, index) => index > 0 && !/^[\p{L}\p{N}]/u.test(rest));
    const strict = at > 0 && /^(?:\d+|.)$/u.test(word) ? [hasWholePhrase, hasPhrase] : [];
    return strict.find((test) => texts.some(test)) ?? ((text: string) => text.includes(word));
  });
  return devices.filter(
    (each, at) => tests.every((test) => test(texts[at] ?? '')) && matchesWhere(where, each.device, factsOfListed(each)),
  );
}

function searchText({ device, label, location, attributes, meta }: ListedDevice): string {
  const { name, area, model, manufacturer, source, software } = { ...meta };
  const all = [device, label, location, name, area, model, manufacturer, source, software];
  return [...all, ...Object.values(attributes ?? {})].join('\n').normalize().toLowerCase();
}

/** What only the caller can know of a device. Each is asked for only if the order needs it. */
export interface SortFacts<Device> {
  stateOf(device: Device): string;
  intervalMsOf(device: Device): number | undefined;
  /** The devices with a firing alert, each with its rank from 0. */
  alarms: ReadonlyMap<string, number>;
}

const STATE_RANKS: Record<string, number> = { offline: 0, silent: 1 };

/** Ties are in the natural order of names. */
export function sortedDevices<Device extends ListedDevice>(
  devices: readonly Device[],
  sort: DeviceSort,
  order: 'asc' | 'desc',
  { stateOf, intervalMsOf, alarms }: SortFacts<Device>,
): Device[] {
  const byId = devices
    .map((device) => ({ device, key: `${naturalKey(device.device)}\0${device.device}` }))
    .sort((one, other) => (one.key < other.key ? -1 : 1))
    .map(({ device }) => device);
  if (sort === 'id') return order === 'asc' ? byId : byId.reverse();
  const rankOf = (device: Device): number => STATE_RANKS[stateOf(device)] ?? 2;
  const keys: Record<typeof sort, (device: Device) => string | number | undefined> = {
    name: displayNameOf,
    worst: displayNameOf,
    location: ({ location, meta }) => location || meta?.area || undefined,
    state: rankOf,
    lastSeen: ({ lastSeenMs }) => lastSeenMs,
    interval: intervalMsOf,
  };
  const sorted = sortedBy(byId, keys[sort], order === 'asc' ? 1 : -1);
  return sort === 'worst'
    ? sortedBy(sorted, (each) => alarms.get(each.device) ?? alarms.size + rankOf(each), 1)
    : sorted;
}

/**
 * Comparing these keys as plain strings gives the order of a numeric Intl.Collator, but far faster. `_` becomes `!` to sort first, and each
 * number is prefixed with its length, so that 2 sorts before 10.
 */
function naturalKey(name: string): string {
  return name
    .toLowerCase()
    .replace(/_|0*(\d+)/g, (_, digits) => (digits ? `0${String.fromCharCode(digits.length)}${digits}` : '!'));
}

/** Created on first use, since a collator maps ICU's tables into memory. */
let collator: Intl.Collator | undefined;

function sortedBy<T>(items: readonly T[], keyOf: (item: T) => string | number | undefined, sign: number): T[] {
  collator ??= new Intl.Collator('en', { numeric: true, sensitivity: 'accent' });
  const { compare } = collator;
  return items
    .map((item) => ({ item, key: keyOf(item) }))
    .sort(({ key: a }, { key: b }) => {
      if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
      return sign * (typeof a === 'number' ? a - Number(b) : compare(a, String(b)));
    })
    .map(({ item }) => item);
}
