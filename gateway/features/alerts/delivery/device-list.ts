import { oneLine } from '../../../../core/base/command/output.ts';
import type { FleetState } from '../../../devices/live-state/index.ts';
import { fitting } from '../../notifications/index.ts';
import { fieldsRead } from '../core/coverage.ts';
import {
  type Alert,
  isBatteryLow,
  isSelected,
  type Notification,
  quantityOf,
  type Rule,
  type subjectOf,
} from '../core/index.ts';
import { type Directory, placeOf } from '../state/directory.ts';
import type { Mirror } from '../state/mirror.ts';
import { deviceLabel } from '../views/plain-words.ts';

/** Devices are named while the list stays this short, since Pushover cuts a message at 1,024 characters. */
const LENGTH_MAX = 850;
/** This few devices of a location are named in preference to anything else. */
const FEW = 5;
const { compare } = new Intl.Collator('en', { numeric: true });

export interface ListOptions {
  site: string;
  mirror: Mirror;
  directory: Directory;
  /** Whether other gateways notify on their own. A message then counts only its own devices, since the others' state is not known. */
  isSplit: () => boolean;
  devices: Pick<FleetState['devices'], 'lastSeen'>;
}

export interface Reader {
  isStaff: boolean;
  hasScope: boolean;
  sees(rule: string, device: string): boolean;
  /** The reader's alerts of a rule, by `placeOf`. By default, the firing ones. */
  alerts(
    rule: string,
    phase?: 'pending' | 'firing',
  ): Map<string, (ReturnType<typeof subjectOf> & Pick<Alert, 'ack'>)[]>;
}

/**
 * A message's devices. Without locations, `inline` names them. Otherwise each location gets a line with the present state of the reader's
 * devices there, such as "Store 07: 40 of 40 too warm". Locations with few of the devices come first, and get names while there is room.
 */
export function listOf(
  sent: Notification,
  rules: string[],
  devices: string[],
  reader: Reader,
  options: ListOptions,
): { inline: string; lines?: string[] } {
  const { site, mirror, directory } = options;
  const namesOf = (some: string[]): string[] => some.map((device) => deviceLabel(device, directory)).sort(compare);
  const places = Map.groupBy(devices, (device) => placeOf(device, directory));
  if (places.size === 1 && places.has('')) {
    const names = fitting(namesOf(devices), LENGTH_MAX);
    const more = devices.length - names.length;
    return { inline: names.join(', ') + (more > 0 ? ` and ${more} more` : '') };
  }
  const known = rules.flatMap((name) => mirror.rules.get(name) ?? []);
  const present = Map.groupBy(options.devices.lastSeen(site), ([device]) => placeOf(device, directory));
  const isWatched = (device: string): boolean => {
    const entry = directory.entryOf(device);
    return known.some(
      (rule) =>
        entry &&
        fieldsRead(rule, entry, isSelected(rule.selector, device, directory), () => true)[0] &&
        reader.sees(rule.name, device),
    );
  };
  const isOver = sent.state !== 'firing' && !sent.isUnwatched;
  const rows = [...places].map(([place, own]) => {
    const location = oneLine(directory.locationOf(own[0] as string) ?? 'No location', 100);
    const row = (counted: string, named: string[], count: number, remark = '') => ({
      location,
      state: `${counted} ${stateOf(sent, known[0]?.condition)}${remark}`,
      names: named.length === 0 ? '' : `${named.length < count ? ', including' : ':'} ${namesOf(named).join(', ')}`,
      rank: named.length || Number.MAX_VALUE,
    });
    if (options.isSplit()) return row(`${own.length}`, own, own.length);
    const alertsIn = (phase: 'pending' | 'firing') =>
      rules.flatMap((name) => reader.alerts(name, phase).get(place) ?? []);
    const firing = alertsIn('firing');
    const open = new Set(firing.flatMap(({ device, isMissing }) => (!isMissing === !sent.isMissing ? device : [])));
    const watched = (present.get(place) ?? []).map(([device]) => device).filter(isWatched);
    // A device that has no data, is put away, or whose alert is pending is not known to be fine.
    const doubtful = [...firing, ...alertsIn('pending')].flatMap(({ device, isMissing }) =>
      isMissing || !sent.isMissing ? device : [],
    );
    const unsure = new Set([...open, ...doubtful, ...watched.filter((device) => mirror.away.has(device))]);
    const [total, unknown] = [new Set([...own, ...unsure, ...watched]).size, isOver ? unsure.size - open.size : 0];
    const count = isOver ? total - unsure.size : sent.isUnwatched ? own.length : new Set([...own, ...open]).size;
    const named = count === total && own.length > FEW ? [] : own.filter((device) => !isOver || !unsure.has(device));
    return row(`${count} of ${total}`, named, count, unknown > 0 ? ` (${unknown} unknown)` : '');
  });
  rows.sort((a, b) => a.rank - b.rank || compare(a.location, b.location));
  let room = rows.reduce((left, { location, state }) => left - location.length - state.length - 3, LENGTH_MAX);
  const isCrowded = room < 0;
  for (const [at, row] of rows.entries()) {
    if (row.names.length > room && (at >= FEW || row.rank > FEW)) row.names = '';
    room -= row.names.length;
  }
  // If the lines do not fit, locations in the same state share one.
  const lines = [...Map.groupBy(rows, (row) => (isCrowded && !row.names ? row.state : row)).values()].map((alike) => {
    const [{ location, state, names }] = alike as [(typeof rows)[number]];
    return alike.length === 1
      ? `${location}: ${state}${names}`
      : `${state} in each of: ${alike.map((each) => each.location).join(', ')}`;
  });
  return { inline: '', lines };
}

/** The state that a location's line counts. */
function stateOf({ state, isMissing, isUnwatched }: Notification, condition: Rule['condition'] | undefined): string {
  if (isUnwatched) return 'no longer watched';
  if (state !== 'firing') return isMissing || condition?.kind === 'silent' ? 'reporting' : 'normal';
  if (isMissing || condition?.kind === 'silent') return isMissing ? 'without data' : 'not reporting';
  if (condition?.kind !== 'threshold' || condition.checks.length > 1 || condition.inputs[0]?.window) return 'in alarm';
  if (condition.inputs.every(isBatteryLow)) return 'low on battery';
  const [{ operator = '', limit } = {}, { metric = '' } = {}] = [condition.checks[0], condition.inputs[0]];
  const [above, below] = quantityOf(metric, {})?.name === 'temperature' ? ['warm', 'cold'] : ['high', 'low'];
  return limit === undefined || !/^[<>]/.test(operator)
    ? 'in alarm'
    : `too ${operator.startsWith('>') ? above : below}`;
}
