import { expect, it } from 'vitest';
import { addressOf, parseAddress, remoteLoginSchema } from '../../../core/operations/backup-remote.ts';
import { newRecoveryKey, readRecoveryKey } from '../../../gateway/jobs/backups/recovery.ts';

it.for([
  's3://KEY@s3.example.com/bucket',
  's3+http://KEY@nas.example:9000/bucket/my%20farm?region=eu-west-1',
  'sftp://o%27neil@nas.example/',
  'sftp://ada@[::1]:23//srv/backups',
  'webdav://ada@example.com/Mein Gewächshaus',
  'webdav://ada%40example.com@example.com/dav/ada@example.com/%FF',
])('reads and writes the address %s', (address) => {
  expect(addressOf(parseAddress(address))).toBe(address);
});

it('takes only the listed fields, with plain values', () => {
  const login = { type: 'sftp', host: 'nas.example', user: 'ada', password: 'secret' };
  expect(remoteLoginSchema.safeParse(login).success).toBe(true);
  const bad = [
    { ssh: 'x' },
    { type: 'local' },
    { host: '-f' },
    { host: 'a,b' },
    { path: '../x' },
    { path: 'a:b' },
    { password: '' },
    { password: 'a\nb' },
  ];
  for (const fields of bad) expect(remoteLoginSchema.safeParse({ ...login, ...fields }).success).toBe(false);
  for (const address of ['sftp://ada:secret@nas.example/', 'file:///x', ':local:x', 'sftp://a@b.example/?ssh=x'])
    expect(() => parseAddress(address)).toThrow(/^The address must be (?!.*secret)/);
});

it('reads a recovery key as a person types it, and finds each wrong character', () => {
  expect(newRecoveryKey()).toMatch(/^(\w{4}-){7}\w{4}$/);
  // The key is fixed, since recovery sheets that are already printed must stay valid.
  const key = '0149-VNS9-BXEB-E5C4-G3WE-2A41-RJ6F-7NBE';
  expect(readRecoveryKey(key.replaceAll('-', '\u2013\u200b')).id).toEqual(readRecoveryKey(key).id);
  expect(readRecoveryKey(key.toLowerCase().replaceAll('-', ' ').replace('01', 'ol')).id.toString('hex')).toBe(
    '345eb341ccb28c10',
  );
  for (let at = 0; at < key.length; at++)
    expect(() => readRecoveryKey([...key].with(at, key[at] === 'X' ? 'Y' : 'X').join(''))).toThrow('typing error');
});
