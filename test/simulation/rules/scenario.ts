import type { Scope } from '../../../core/auth/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { shardOf } from '../../../core/protocol/index.ts';
import { SITE } from './host.ts';

export const LIMIT_CEL = 8;
export const RULES = {
  warm: { name: 'cold-chain', label: 'Cold chain' },
  again: { name: 'warm-again', label: 'Warm again' },
  silent: { name: 'watchdog', label: 'Watchdog' },
};
const FAULTS = ['move', 'move', 'gap', 'crash', 'crash', 'cut off', 'no quorum', 'join', 'rename', 'rename'] as const;
const S = 1_000;

export interface Device {
  /** Its own name, which a rename does not change. */
  name: string;
  label: string;
  location: string | undefined;
  /** A cellar's sensor reports changes, and otherwise less often than a run lasts, so no later reading repairs a lost one. */
  kind: 'fridge' | 'freezer' | 'cellar';
  intervalMs: number | undefined;
  shard: number;
}

/** `atMs` counts from the start of the faults. A fault is aimed at `device`, or at the owner of its shard. */
export type Event = { atMs: number; device: Device } & (
  | { kind: 'warm' | 'cool' | 'dark' | 'back' }
  | { kind: 'backlog' | (typeof FAULTS)[number]; forMs: number }
);

export interface Scenario {
  gateways: number;
  devices: Device[];
  plugs: { name: string; sensor: Device }[];
  phones: { name: string; topic: string; scope: Scope | undefined; sees: Device[] }[];
  /** The durations of the threshold rule and, if the site has one, of the `silent` rule. */
  forMs: number;
  silentMs: number | undefined;
  events: Event[];
}

/**
 * Plans a run. Store 01 fails, and the freezer of Store 02 follows it. Store 03 goes dark, and in every fifth seed 16 more shops of 40
 * fridges with it. Nothing happens in Store 04.
 */
export function scenarioOf(seed: number, random: Random, durationMs: number): Scenario {
  const between = (low: number, high: number): number => low + random.below(high - low + 1);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
  const chance = (share: number): boolean => random.next() < share;
  const isLarge = seed % 5 === 0;

  const devices: Device[] = [];
  const add = (kind: Device['kind'], count: number, location?: string): Device[] =>
    Array.from({ length: count }, () => {
      const number = devices.length + 1;
      const [name, label] = [`${kind}-${number}`, `${kind[0]!.toUpperCase()}${kind.slice(1)} ${number}`];
      const intervalMs = kind === 'cellar' ? undefined : isLarge ? 50 * S : 30 * S;
      return devices[devices.push({ name, label, location, kind, intervalMs, shard: shardOf(SITE, name) }) - 1]!;
    });
  const shop = (number: number): string => `Store ${String(number).padStart(2, '0')}`;
  const [failing, other, dark] = [
    add('fridge', between(12, 26), shop(1)),
    add('fridge', 3, shop(2)),
    add('fridge', between(4, 12), shop(3)),
  ];
  add('fridge', 3, shop(4));
  const [freezer] = add('freezer', 1, shop(2)) as [Device];
  const strays = [...other, ...add('fridge', 3), ...add('freezer', 1), ...add('freezer', 1, shop(3))];
  const cellars = [...add('cellar', 3, shop(1)), ...add('cellar', 3, shop(2)), ...add('cellar', 3)];
  for (let number = 5; isLarge && number <= 20; number++) dark.push(...add('fridge', 40, shop(number)));

  const shops = [1, 2, 3, 4, ...(isLarge ? [between(16, 20)] : [])].map((number) => ({
    name: `store-${number}`,
    scope: { locations: [shop(number)], devices: [] },
    sees: devices.filter(({ location }) => location === shop(number)),
  }));
  const phones = [
    { name: 'owner', scope: undefined, sees: devices },
    {
      name: 'freezers',
      scope: { locations: [], devices: ['freezer-*'] },
      sees: devices.filter(({ kind }) => kind === 'freezer'),
    },
    ...shops,
  ].map((phone, at) => ({ ...phone, topic: `lattice-${String(at).repeat(20)}` }));
  const plugs = [cellars[0]!, cellars[3]!, cellars[6]!, freezer, strays[0]!].map((sensor, at) => ({
    name: `plug-${at + 1}`,
    sensor,
  }));

  const events: Event[] = [];
  const [warm, silent] = [['warm', 'cool'] as const, ['dark', 'back'] as const];
  /** Starts an episode on the devices, within `spreadMs` of each other. Most episodes end after `forMs`. */
  const episode = (
    [start, end]: typeof warm | typeof silent,
    all: Device[],
    atMs: number,
    forMs: number,
    spreadMs = 0,
  ): void => {
    const endShare = pick([0, 0.8, 1, 1]);
    for (const device of all) {
      events.push({ kind: start, device, atMs: atMs + between(0, spreadMs) });
      if (chance(endShare))
        events.push({
          kind: end,
          device,
          atMs: Math.min(atMs + forMs, durationMs) + spreadMs + between(1, 1 + spreadMs),
        });
    }
  };
  const early = (): number => between(0, durationMs / 3);
  const failureMs = between(0, durationMs / 2);
  if (chance(0.8)) episode(warm, failing, failureMs, between(90 * S, 240 * S), pick([0, 0, 20 * S]));
  if (chance(0.8)) episode(warm, [freezer], failureMs + between(5 * S, 55 * S), between(60 * S, 240 * S));
  if (isLarge || chance(0.6)) episode(silent, dark, early(), between(220 * S, 300 * S), pick([0, 10 * S]));
  // A device has one outage at most, since a second would keep its "no data" alert open for a day.
  for (const device of strays) {
    if (chance(0.5)) episode(warm, [device], between(0, durationMs), between(5 * S, 200 * S));
    if (chance(0.25)) episode(silent, [device], early(), between(60 * S, 300 * S));
    else if (chance(0.4))
      events.push({ kind: 'backlog', device, atMs: early(), forMs: between(10 * S, durationMs / 2) });
  }

  // Each fault comes with a change of the device that it is aimed at, which arrives just before it, during it, or late.
  const warmed = new Set<Device>();
  const pauseMs = (): number => pick([between(0, 3 * S), between(10 * S, 40 * S), between(10 * S, 60 * S)]);
  for (let atMs = pauseMs(); atMs < durationMs; atMs += pauseMs()) {
    const [kind, device, forMs] = [
      pick(FAULTS),
      pick(chance(0.8) ? cellars : [freezer, ...strays, failing[0]!]),
      between(S, 40 * S),
    ];
    events.push({ kind, device, atMs, forMs });
    if (device.kind !== 'cellar') continue;
    const lateMs = chance(0.25) ? between(0, Math.min(atMs, 330 * S)) : 0;
    const changeMs = Math.max(0, atMs + pick([between(-300, 300), between(-3 * S, 3 * S), between(0, forMs)]) - lateMs);
    if (lateMs > 0) events.push({ kind: 'backlog', device, atMs: changeMs, forMs: lateMs });
    events.push({ kind: warmed.delete(device) || !warmed.add(device) ? 'cool' : 'warm', device, atMs: changeMs });
  }

  events.sort((one, other) => one.atMs - other.atMs);
  const [forMs, silentMs] = [pick([0, 15 * S]), chance(0.75) ? 120 * S : undefined];
  return { gateways: between(2, 4), devices, plugs, phones, forMs, silentMs, events };
}
