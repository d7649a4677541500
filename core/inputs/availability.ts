import { type Report, type RoutedMessage, tryParse } from './decoder.ts';

type Availability = 'online' | 'offline';

/** Nothing unless the value is `online`, `offline` or a boolean. */
export function availabilityReport(device: string, value: unknown): Report[] {
  const text = typeof value === 'object' ? '' : String(value).toLowerCase();
  if (text === 'online' || text === 'true') return [{ device, availability: 'online' }];
  return text === 'offline' || text === 'false' ? [{ device, availability: 'offline' }] : [];
}

/** Many programs publish on topics such as `NAME/status`. Their availability is held back until `confirmDevice`. */
export function availabilityIfDevice({ key, payload, declared, recent }: RoutedMessage): Report[] {
  const reports = availabilityReport(key, tryParse(payload));
  if (declared.get('isDevice')) return reports;
  recent.set('availability', reports[0]?.availability);
  return [];
}

/** Call with each reading. Returns the availability that was held back. */
export function confirmDevice({ declared, recent }: RoutedMessage): Pick<Report, 'availability'> {
  if (declared.get('isDevice')) return {};
  try {
    declared.set('isDevice', true);
  } catch {
    // A full store must not cost the reading; availability then arrives with each one.
  }
  const availability = recent.get<Availability>('availability');
  return availability === undefined ? {} : { availability };
}
