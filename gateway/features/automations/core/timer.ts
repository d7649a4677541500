import { DEVICE_TIMER_MS_DEFAULT } from '../../../../core/protocol/automations/automation-runs.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { isLeftOn, type Override } from './controller.ts';
import { SWITCHING } from './route.ts';
import type { Rule, Target } from './rule.ts';

/**
 * The countdown that a switch's device offers at present, which is a lease for a device that runs Lattice's own code. It is looked up for
 * each command, so that it follows an update or a rollback of the firmware.
 */
export function offeredTimer(target: Target, entry: DeviceEntry | undefined, ms: number): Target['timer'] {
  const { commands, route, output, ownName } = target;
  if (commands === undefined) return entry?.meta?.hasLeases ? { ms, on: [], release: [] } : undefined;
  const switching = SWITCHING.get(entry?.input);
  if (switching === undefined) return undefined;
  const address = route?.to ?? entry?.address ?? switching.defaultAddress(ownName);
  // A device chooses its own address, and only the one in `commands` was checked against the user's ACL.
  if (switching.command(address, output, true).topic !== commands.on.topic) return undefined;
  const timer = switching.timer?.(address, output, Math.round(ms / 1_000), entry?.meta ?? {});
  return timer && { ...timer, ms };
}

/**
 * The countdown that goes with an `on`, which ends within `leftMs`. Without a setting, a switch whose safe state is off gets one if its
 * device is certain to obey it.
 */
export function timerFor(
  target: Target,
  entry: DeviceEntry | undefined,
  { rule, override }: { rule: Rule | undefined; override?: Override | undefined },
  leftMs = Number.POSITIVE_INFINITY,
): Target['timer'] {
  const chosenMs = override?.timerMs ?? rule?.deviceTimerMs;
  const ms = chosenMs ?? (isLeftOn(rule) ? 0 : DEVICE_TIMER_MS_DEFAULT);
  if (ms === 0) return undefined;
  // Rounds up, or the device would go off just before the controller does, and be switched on again.
  const offered = offeredTimer(target, entry, Math.min(ms, Math.max(1, Math.ceil(leftMs / 1_000)) * 1_000));
  // The user's own choice is sent to a plug in case it works. A shim that knows no leases would refuse the command.
  if (chosenMs !== undefined) return offered ?? (target.commands && target.timer?.ms === ms ? target.timer : undefined);
  return offered?.isUncertain || offered?.needs ? undefined : offered;
}
