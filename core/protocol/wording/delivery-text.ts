import type { DeliveryGap } from '../status/delivery.ts';

const DEVICES_SHOWN = 5;

/** Describes a delivery gap (lost or mistimed readings) in one sentence, for `lattice status` and the console. */
export function gapText({ node, cause, count, devices }: DeliveryGap): string {
  if (cause === 'SHIM_MEMORY_LOST')
    return `${devices[0]?.split('/')[1] ?? node} lost readings that it had not yet delivered, as in a power cut; their number is unknown`;
  const amount = count === null ? 'an unknown number of' : count.toLocaleString('en');
  const among = devices.length === 0 ? '' : `; devices include ${devices.slice(0, DEVICES_SHOWN).join(', ')}`;
  const readings = `${amount} ${count === 1 ? 'reading' : 'readings'}`;
  const part = cause === 'FIELDS_DROPPED' ? 'fields of ' : '';
  const what = cause === 'READINGS_MISTIMED' ? `has ${readings} at a wrong time` : `lost ${part}${readings}`;
  return `${node} ${what} (${cause})${among}`;
}
