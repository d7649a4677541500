import { filtersOverlap, NO_GRANTS } from '../../../core/auth/index.ts';
import { buildAcl } from './acl.ts';
import type { AccessPolicy } from './permissions.ts';

/** Tests whether an account is a device that may publish on one of the discovery filters. */
export function announcerTest(policy: AccessPolicy, filters: readonly string[]): (account: string) => boolean {
  const { site, acl: rules, directory } = policy;
  const known = new WeakMap<object, boolean>();
  return (username) => {
    const record = directory.records.get(username);
    if (record?.role !== 'device') return false;
    if (!known.has(record)) {
      const identity = { username, role: record.role };
      const { allow } = buildAcl({
        site,
        rules,
        identity,
        clientId: username,
        grants: record.acl ?? NO_GRANTS,
      }).publish;
      known.set(
        record,
        allow.some((entry) => filters.some((filter) => filtersOverlap(entry.filter, filter))),
      );
    }
    return known.get(record) === true;
  };
}
