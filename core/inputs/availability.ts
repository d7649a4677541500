import { type RoutedMessage, tryParse } from './decoder.ts';
import type { Report } from './fields.ts';

type Availability = 'online' | 'offline';

/** Returns an availability report, or none unless the value is `online`, `offline` or a boolean. */
export function availabilityReport(device: string, value: unknown): Report[] {
  const text = typeof value === 'object' ? '' : String(value).toLowerCase();
  if (text === 'online' || text === 'true') return [{ device, availability: 'online' }];
  return text === 'offline' || text === 'false' ? [{ device, availability: 'offline' }] : [];
}

/** Reports availability only after `confirmDevice` has seen a reading, because many other programs publish on `NAME/status`. */
export function availabilityIfDevice({ key, payload, declared, recent }: RoutedMessage): Report[] {
  const reports = availabilityReport(key, tryParse(payload));
  if (declared.get('isDevice')) return reports;
  recent.set('availability', reports[0]?.availability);
  return [];
}

/** Marks the sender as a real device; call it with each reading. Returns the availability that availabilityIfDevice withheld. */
export function confirmDevice({ declared, recent }: RoutedMessage): Pick<Report, 'availability'> {
  if (declared.get('isDevice')) return {};
  try {
    declared.set('isDevice', true);
  } catch {
    // Ignore a full decoder state store, so that the reading is kept. Availability is then reported with every reading.
  }
  const availability = recent.get<Availability>('availability');
  return availability === undefined ? {} : { availability };
}
