import { DECODERS, type Switching } from '../../../../core/inputs/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import type { Directory } from './condition.ts';
import { type Action, switchKey, type Target } from './rule.ts';

export const SWITCHING = new Map<string | undefined, Switching | undefined>(
  DECODERS.map(({ name, switching }) => [name, switching]),
);

/**
 * Addresses the commands of a switch behind a bridge to its id, since its name may pass to another device. The result has the same
 * `switchKey`. A removed or replaced device has no entry, and keeps the route of `before`, the previous result.
 */
export function routed(target: Target, entry: DeviceEntry | undefined, before?: Target): Target {
  const { output, timer } = target;
  const present = entry?.route && { ...entry.route, input: entry.input };
  const route = present ?? (before?.ownName === target.ownName ? before.route : undefined);
  const switching = SWITCHING.get(route?.input);
  if (route === undefined || switching === undefined) return target;
  const commandsTo = (address: string): Target['commands'] => ({
    on: switching.command(address, output, true),
    off: switching.command(address, output, false),
  });
  const key = switchKey(target);
  // After a merge, the entry may have the other device's route.
  if (key !== switchKey({ ...target, route: undefined, commands: commandsTo(route.from) })) return target;
  return {
    ...target,
    route: { ...route, key },
    commands: commandsTo(route.to),
    ...(timer && {
      timer: { ...timer, on: switching.timer?.(route.to, output, Math.round(timer.ms / 1_000), {})?.on ?? timer.on },
    }),
  };
}

type Route = NonNullable<DeviceEntry['route']>;

type Publish = Extract<Action, { kind: 'publish' }>;
type AddressOf = (route: Route, device: string) => string;

/** The address that a device's name in Lattice stands for. After a merge, it is the replaced device's. */
const inherited: AddressOf = ({ to }, device) => to.replace(/[^/]*$/, '') + device.slice(device.indexOf('.') + 1);

/** The device that a topic `ADDRESS[/ENDPOINT]/set[/…]` commands. Of several, it is the only one that is not offline. */
function commanded(
  topic: string,
  addressOf: AddressOf,
  directory: Directory,
): { device: string; route: Route; rest: string } | undefined {
  const address = /^(.+?)\/set(?:\/|$)/.exec(topic)?.[1];
  if (address === undefined) return undefined;
  const [, parent, endpoint] = /^(.+)\/(.+)$/.exec(address) ?? [];
  const found = (directory.names?.() ?? [])
    .flatMap((device) => {
      const { route, metrics = {}, availability } = directory.entry(device) ?? {};
      if (route === undefined) return [];
      const own = addressOf(route, device);
      const isMatch = own === address || (own === parent && `state_${endpoint}` in metrics);
      return isMatch ? { device, route, availability, rest: topic.slice(own.length) } : [];
    })
    .filter(({ availability }, _, all) => all.length === 1 || availability !== 'offline');
  return found.length === 1 ? found[0] : undefined;
}

/** Records which device a new `publish` action names. */
export function withRoute(action: Action, directory: Directory): Action {
  if (action.kind !== 'publish') return action;
  const found = commanded(action.topic, ({ named }) => named, directory);
  return found ? { ...action, device: found.device, route: found.route } : action;
}

/** A `publish` action's topic, by the name that its device, or that device's replacement, is stored under, as in a switch's commands. */
export function storedTopic({ topic, device, route }: Publish, directory: Directory): string {
  const present = device === undefined ? undefined : directory.entry(device)?.route;
  return route ? (present ?? route).from + topic.slice(route.named.length) : topic;
}

/** Addresses a `publish` action to its device's id if the device has, or may have, another name now. */
export function routedAction(action: Action, directory: Directory): Action {
  if (action.kind !== 'publish') return action;
  const { topic, route: added } = action;
  if (!directory.names) return added ? { ...action, topic: added.to + topic.slice(added.named.length) } : action;
  const stored = storedTopic(action, directory);
  const found = commanded(stored, ({ from }) => from, directory) ?? commanded(stored, inherited, directory);
  return !found || found.route.named + found.rest === topic
    ? action
    : { ...action, topic: found.route.to + found.rest };
}
