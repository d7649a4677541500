import { filtersOverlap, NO_GRANTS } from '../../../core/auth/index.ts';
import { plainAccount, REMOTE_BRIDGE } from '../../../core/protocol/index.ts';
import type { BridgeConfig } from '../../config/bridge.ts';
import { buildAcl } from './acl.ts';
import type { AccessPolicy } from './permissions.ts';

/** Tests whether an account is a device or a bridge that may publish on one of the discovery filters. */
export function announcerTest(policy: AccessPolicy & { bridges: BridgeConfig[] }, filters: readonly string[]) {
  const { site, acl: rules, directory, bridges } = policy;
  const overlaps = ({ filter, localPrefix = '' }: { filter: string; localPrefix?: string }): boolean =>
    filters.some((each) => filtersOverlap(localPrefix + filter, each));
  const own = bridges.filter(({ routes }) => routes.some((route) => route.direction !== 'out' && overlaps(route)));
  const known = new WeakMap<object, boolean>();
  return (account: string): boolean => {
    const username = plainAccount(account);
    const record = directory.records.get(username);
    if (record === undefined) return own.some(({ id }) => account === `$bridge/${id}`);
    if (record.role !== 'device' && !account.startsWith(REMOTE_BRIDGE)) return false;
    if (!known.has(record)) {
      const [identity, grants] = [{ username, role: record.role }, record.acl ?? NO_GRANTS];
      known.set(record, buildAcl({ site, rules, identity, clientId: username, grants }).publish.allow.some(overlaps));
    }
    return known.get(record) === true;
  };
}
