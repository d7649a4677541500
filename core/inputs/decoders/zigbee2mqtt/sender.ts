import { metaOf, type RoutedMessage } from '../../decoder.ts';
import type { Report } from '../../fields.ts';
import type { Identity } from '../../identities.ts';

export function ieeeAddressOf(value: unknown): string | undefined {
  return typeof value === 'string' && /^0x[\da-f]{1,16}$/i.test(value) ? value : undefined;
}

/** Adds a device's present name and command route to its report. zigbee2mqtt takes an IEEE address wherever it takes a name. */
export function withIdentity(report: Report, identity: Identity | undefined, { topic, path }: RoutedMessage): Report {
  if (identity === undefined) return report;
  const { id, device, name = device, isRenamed } = identity;
  const base = topic.slice(0, -path.length);
  const route = { from: base + device, to: base + (ieeeAddressOf(id) ?? name), named: base + name };
  return { ...report, route, ...(isRenamed && metaOf({ ...report.meta, name })) };
}
