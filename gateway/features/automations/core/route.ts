import { DECODERS, type Switching } from '../../../../core/inputs/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { switchKey, type Target } from './rule.ts';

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
