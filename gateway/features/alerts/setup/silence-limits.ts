import { shortWaitWarning } from '../../../../core/liveness/words.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import type { Site } from '../../../wiring/index.ts';
import { fieldsRead } from '../core/coverage.ts';
import { isAboutDevices, type Rule, selects } from '../core/index.ts';
import { ALIKE_MAX } from './warnings.ts';

type Devices = Site['devices'];

/** The silence after which the first of these rules reports a device; undefined if none does. */
export function alarmAfterMs(
  rules: Rule[],
  entry: DeviceEntry,
  devices: Devices,
  monitors: (field: string) => boolean,
) {
  const location = devices.labels.locationOf(entry.device);
  const limitsMs = rules.flatMap((rule) => {
    const fields = isAboutDevices(rule.condition) ? fieldsRead(rule, entry, location, monitors) : [];
    if (fields.length === 0) return [];
    return rule.condition.kind === 'silent' ? rule.forMs : (devices.silenceOf(entry, fields).limitMs ?? []);
  });
  return limitsMs.length > 0 ? Math.min(...limitsMs) : undefined;
}

/** Warns of up to three devices that a `silent` rule may report while they work. */
export function shortWaits(rule: Rule | undefined, { names, entry, labels, silenceOf }: Devices): string[] {
  if (rule?.condition.kind !== 'silent') return [];
  const selected = names().filter((name) => selects(rule.selector, name, labels.locationOf(name)));
  const entries = selected.slice(0, ALIKE_MAX).flatMap((name) => entry(name) ?? []);
  return entries.flatMap((each) => shortWaitWarning(each.device, silenceOf(each), rule.forMs) ?? []).slice(0, 3);
}
