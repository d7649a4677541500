import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { shimConfigSchema } from '../../../firmware-shim/config.ts';
import { openIdentity } from '../../../firmware-shim/enrolment/identity.ts';
import { withEnrolment } from '../../../firmware-shim/enrolment/index.ts';

const SERIAL = 'proc/device-tree/serial-number';
const MACHINE_ID = '0123456789abcdef0123456789abcdef';

function machine(files: Record<string, string>) {
  const root = mkdtempSync(join(tmpdir(), 'lattice-identity-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  for (const [path, text] of Object.entries(files)) write(path, text);
  const enrolment = { token: 'first', gateways: ['https://127.0.0.1:1'] };
  const config = shimConfigSchema.parse({ dataDir: join(root, 'data'), sysfsRoot: root, enrolment });
  const open = (token = 'first') => openIdentity(config, token);
  return { config, write, open, has: (path: string) => existsSync(join(root, path)) };
}

it('keeps its secret across restarts, and needs no enrolment once it has a password', async () => {
  const pi = machine({ [SERIAL]: '10000000ABCDEF01\0' });
  const first = await pi.open();
  expect((await pi.open()).secret).toBe(first.secret);
  expect((await withEnrolment(pi.config)).parts).toHaveLength(1);
  await first.savePassword('1.password');
  const { config, parts } = await withEnrolment(pi.config);
  expect(config).toMatchObject({
    device: 'pi-10000000abcdef01',
    username: 'pi-10000000abcdef01',
    password: '1.password',
  });
  expect([config.enrolment, parts]).toEqual([undefined, []]);
});

it('has neither the login nor the data of the Pi that its card was cloned from', async () => {
  const pi = machine({ [SERIAL]: 'a1', 'data/readings/1.log': 'unsent', 'data/login.json': '{}' });
  const first = await pi.open();
  await first.savePassword('1.password');
  pi.write(SERIAL, 'b2');
  const clone = await pi.open();
  expect(clone).toMatchObject({ device: 'pi-b2', password: undefined, formerDevice: 'pi-a1' });
  expect(clone.secret).not.toBe(first.secret);
  expect([pi.has('data/readings'), pi.has('data/login.json')]).toEqual([false, false]);
});

it.each([
  ['unreadable for one boot', ['a1', '', 'a1']],
  ['unreadable at the first boot', ['', 'a1', '', 'a1']],
])('keeps its login and readings if the serial number is %s', async (_case, [atFirst, ...later]) => {
  const pi = machine({ [SERIAL]: atFirst!, 'etc/machine-id': MACHINE_ID, 'data/readings/1.log': 'unsent' });
  const { device, savePassword } = await pi.open();
  await savePassword('1.password');
  for (const serial of later) {
    pi.write(SERIAL, serial);
    expect(await pi.open()).toMatchObject({ device, password: '1.password' });
  }
  expect(pi.has('data/readings/1.log')).toBe(true);
  pi.write(SERIAL, 'b2');
  expect(await pi.open()).toMatchObject({ device: 'pi-b2', password: undefined });
});

it('tells machines without a serial number apart by their machine id', async () => {
  const pi = machine({ 'etc/machine-id': MACHINE_ID });
  const { device } = await pi.open();
  pi.write('etc/machine-id', 'f'.repeat(32));
  const clone = await pi.open();
  expect([clone.formerDevice, clone.device === device]).toEqual([device, false]);
});

it('does not delete a site that shares its folder', async () => {
  const pi = machine({ [SERIAL]: 'a1', 'data/secrets.json': '{}' });
  await pi.open();
  pi.write(SERIAL, 'b2');
  await expect(pi.open()).rejects.toThrow('holds a site');
  expect(pi.has('data/secrets.json')).toBe(true);
});

it.each(['a new token', 'a damaged file'])('asks again after %s, and keeps its readings', async (cause) => {
  const pi = machine({ [SERIAL]: 'a1', 'data/readings/1.log': 'unsent' });
  const first = await pi.open();
  await first.savePassword('1.password');
  if (cause === 'a damaged file') pi.write('data/enrolment.json', '{"ser');
  const again = await pi.open(cause === 'a new token' ? 'second' : 'first');
  expect([again.password, again.secret === first.secret, pi.has('data/readings/1.log')]).toEqual([
    undefined,
    false,
    true,
  ]);
});

it('falls back to a digest of the machine id, and fails without one', async () => {
  const { device } = await machine({ 'etc/machine-id': `${MACHINE_ID}\n` }).open();
  expect(device).toMatch(/^pi-[0-9a-f]{16}$/);
  expect(MACHINE_ID).not.toContain(device.slice(3));
  expect((await machine({ [SERIAL]: '0000000000000000\0', 'etc/machine-id': MACHINE_ID }).open()).device).toBe(device);
  expect((await machine({ [SERIAL]: 'SN 12/34' }).open()).device).toMatch(/^pi-[0-9a-f]{16}$/);
  await expect(machine({ 'etc/machine-id': 'uninitialized\n' }).open()).rejects.toThrow('serial number');
});

it('prefers a configured login', async () => {
  const pi = machine({ [SERIAL]: 'a1' });
  const { config, parts } = await withEnrolment({ ...pi.config, device: 'shed', username: 'shed', password: 'p' });
  expect([config.device, config.enrolment, parts, pi.has('data')]).toEqual(['shed', undefined, [], false]);
});
