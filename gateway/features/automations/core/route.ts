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

/** The route of the device that a topic `ADDRESS[/ENDPOINT]/set[/…]` commands. Of several, it is the only one that is not offline. */
function routeOf(topic: string, by: 'from' | 'named', directory: Directory): Route | undefined {
  const address = /^(.+?)\/set(?:\/|$)/.exec(topic)?.[1];
  if (address === undefined) return undefined;
  const [, parent, endpoint] = /^(.+)\/(.+)$/.exec(address) ?? [];
  const found = (directory.names?.() ?? [])
    .flatMap((name) => directory.entry(name) ?? [])
    .filter(
      ({ route, metrics }) => route?.[by] === address || (route?.[by] === parent && `state_${endpoint}` in metrics),
    )
    .filter(({ availability }, _, all) => all.length === 1 || availability !== 'offline');
  return found.length === 1 ? found[0]?.route : undefined;
}

/** Records which device a new `publish` action names. */
export function withRoute(action: Action, directory: Directory): Action {
  if (action.kind !== 'publish') return action;
  const route = routeOf(action.topic, 'named', directory);
  return route ? { ...action, route } : action;
}

/** A `publish` action's topic, by the name that its device is stored under, as in a switch's commands. */
export function storedTopic({ topic, route }: Extract<Action, { kind: 'publish' }>): string {
  return route ? route.from + topic.slice(route.named.length) : topic;
}

/** Addresses a `publish` action to its device's id if the device has, or may have, another name now. */
export function routedAction(action: Action, directory: Directory): Action {
  if (action.kind !== 'publish') return action;
  const { topic, route: added } = action;
  const stored = storedTopic(action);
  const route = directory.names ? routeOf(stored, 'from', directory) : added;
  if (route === undefined) return action;
  const rest = stored.slice(route.from.length);
  return directory.names && route.named + rest === topic ? action : { ...action, topic: route.to + rest };
}
