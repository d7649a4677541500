import { expect, it } from 'vitest';
import { TopicGate } from '../../../../broker/federation/index.ts';
import { Permissions } from '../../../../broker/mqtt/auth/index.ts';
import type { AccountRecord, Grants, Role } from '../../../../core/auth/index.ts';

const OWN = Buffer.from(JSON.stringify({ ts: 1, note: '"_via":"decoder"' }));
const FOREIGN = Buffer.from('{"ts":1,"_via":"decoder"}');

function permissionsOf(role: Role, grants: Partial<Grants> = {}): Permissions {
  const record = { acl: { publish: [], subscribe: [], deny: [], ...grants } } as unknown as AccountRecord;
  const directory = { records: new Map([['a', record]]), version: 0 };
  return new Permissions({ site: 'home', acl: [], directory }, { username: 'a', role }, 'c');
}

/** Reads: the Lattice device a, the Lattice device b, and b as a device of other firmware. Then whether it may share all devices. */
it.each<[Role, Partial<Grants>, string, boolean]>([
  ['operator', {}, 'yyy', true],
  ['reader', {}, 'yyy', false],
  ['reader', { subscribe: ['$readings/#'] }, 'yyy', true],
  ['reader', { deny: ['mesh/v1/home/b/#'] }, 'ynn', false],
  ['reader', { deny: ['$readings/home/b'] }, 'ynn', false],
  ['reader', { deny: ['mesh/v1/+/+/decoded'] }, 'yyn', false],
  ['device', {}, 'ynn', false],
  ['client', {}, 'nnn', false],
  ['client', { subscribe: ['tele/#'] }, 'nnn', false],
  ['client', { subscribe: ['mesh/v1/home/+/state'] }, 'yyn', false],
  ['client', { subscribe: ['mesh/v1/home/b/#'] }, 'nyy', false],
  ['client', { subscribe: ['mesh/v1/#'] }, 'yyy', true],
  ['client', { subscribe: ['#'] }, 'yyy', true],
  ['client', { subscribe: ['#'], deny: ['tele/b/#'] }, 'ynn', false],
  ['client', { subscribe: ['$readings/home/b'] }, 'nyy', false],
  ['client', { subscribe: ['$readings/#'], deny: ['mesh/v1/home/b/state'] }, 'ynn', false],
])('a %s with %j reads %s of the stream, and may share it: %s', (role, grants, reads, mayShare) => {
  const permissions = permissionsOf(role, grants);
  const messages = [
    ['a', OWN],
    ['b', OWN],
    ['b', FOREIGN],
  ] as const;
  const read = messages.map(([device, payload]) => permissions.mayRead(`$readings/home/${device}`, payload));
  expect(read.map((may) => (may ? 'y' : 'n')).join('')).toBe(reads);
  for (const filter of ['$readings/#', '$readings/+/+', '$readings/home/#'])
    expect(permissions.maySubscribe(filter), filter).toBe(reads !== 'nnn');
  expect(permissions.maySubscribe('$share/g/$readings/home/+')).toBe(mayShare);
});

it('lets a client with only the stream subscribe to the notices of missed readings', () => {
  const permissions = permissionsOf('client', { subscribe: ['$readings/#'] });
  expect(['$SYS/lattice/missed', '$SYS/lattice/#'].map((each) => permissions.maySubscribe(each))).toEqual([
    true,
    false,
  ]);
});

/** Reads b, renamed to c: as a Lattice device, and as one of other firmware. */
it.each<[Role, Partial<Grants>, string]>([
  ['reader', {}, 'yy'],
  ['reader', { deny: ['mesh/v1/home/b/#'] }, 'nn'],
  ['reader', { deny: ['$readings/home/b'] }, 'nn'],
  ['reader', { deny: ['$readings/home/c'] }, 'nn'],
  ['reader', { deny: ['mesh/v1/home/b/decoded'] }, 'yn'],
  ['client', { subscribe: ['mesh/v1/home/b/#'] }, 'yy'],
  ['client', { subscribe: ['$readings/home/b'] }, 'yy'],
  ['client', { subscribe: ['$readings/home/c'] }, 'yy'],
  ['client', { subscribe: ['$readings/home/c'], deny: ['mesh/v1/home/b/#'] }, 'nn'],
  ['device', {}, 'nn'],
])('a %s with %j reads %s of a renamed device', (role, grants, reads) => {
  const permissions = permissionsOf(role, grants);
  const read = ['{"ts":1,"_original":"b"}', '{"ts":1,"_via":"decoder","_original":"b"}'].map((payload) =>
    permissions.mayRead('$readings/home/c', Buffer.from(payload)),
  );
  expect(read.map((may) => (may ? 'y' : 'n')).join('')).toBe(reads);
});

it('lets only gateways publish the stream, whatever is granted', () => {
  const roles: Role[] = ['gateway', 'operator', 'reader', 'device', 'client', 'console', 'store'];
  const grants = { publish: ['#', '$readings/#', '$readings/home/a'] };
  expect(roles.filter((role) => permissionsOf(role, grants).mayPublish('$readings/home/a'))).toEqual(['gateway']);
});

it("passes a link filter by name, or with all of the device's readings", () => {
  const filters = ['$readings/#', 'mesh/v1/home/a/#', '#', 'mesh/v1/home/b/#', 'mesh/v1/+/+/state'];
  const passed = filters.filter((filter) => new TopicGate([filter]).allows('$readings/home/a'));
  expect(passed).toEqual(filters.slice(0, 3));
});
