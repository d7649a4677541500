import { shortWaitWarning } from '../../../../core/protocol/liveness/words.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import type { Services } from '../../../wiring/index.ts';
import { fieldsRead } from '../core/coverage.ts';
import { type FactSource, isAboutDevices, isSelected, type Rule } from '../core/index.ts';
import { ALIKE_MAX } from './warnings.ts';

type Devices = Services['devices'];

const sourceOf = ({ labels, factsOf }: Devices): FactSource => ({ locationOf: labels.locationOf, factsOf });

/** The silence after which the first of these rules reports a device; undefined if none does. */
export function alarmAfterMs(
  rules: Rule[],
  entry: DeviceEntry,
  devices: Devices,
  monitors: (field: string) => boolean,
) {
  const source = sourceOf(devices);
  const limitsMs = rules.flatMap((rule) => {
    const isCovered = isSelected(rule.selector, entry.device, source);
    const fields = isAboutDevices(rule.condition) ? fieldsRead(rule, entry, isCovered, monitors) : [];
    if (fields.length === 0) return [];
    return rule.condition.kind === 'silent' ? rule.forMs : (devices.silenceOf(entry, fields).limitMs ?? []);
  });
  return limitsMs.length > 0 ? Math.min(...limitsMs) : undefined;
}

/** Warns of up to three devices that a `silent` rule may report while they work. */
export function shortWaits(rule: Rule | undefined, devices: Devices): string[] {
  if (rule?.condition.kind !== 'silent') return [];
  const [{ names, entry, silenceOf }, source] = [devices, sourceOf(devices)];
  const selected = names().filter((name) => isSelected(rule.selector, name, source));
  const entries = selected.slice(0, ALIKE_MAX).flatMap((name) => entry(name) ?? []);
  return entries.flatMap((each) => shortWaitWarning(each.device, silenceOf(each), rule.forMs) ?? []).slice(0, 3);
}
