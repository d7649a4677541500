import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { oneLine } from '../../../core/base/command/output.ts';
import type { RestorePolicy } from '../../collections/index.ts';
import { ADDRESSES_KEY, addressesSchema } from './moves.ts';

/** A restored site keeps the original's addresses, by which it notices that it has moved. A separated copy expects no devices. */
export const addressesRestore: RestorePolicy<{ addresses?: string[] }> = {
  prefix: ADDRESSES_KEY,
  summarize({ value }, facts) {
    const { hosts = {}, moves = [] } = tryParseJson(value, addressesSchema) ?? {};
    facts.addresses = [...Object.keys(hosts), ...moves.map(({ from }) => from)];
  },
  review: ({ addresses = [] }) =>
    addresses[0] &&
    `Its devices connect to ${oneLine(addresses.join(' or '))}. Give this machine that address, or enter the new one in each device.`,
  separated: () => [],
};
