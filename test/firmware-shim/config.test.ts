import { expect, it, vi } from 'vitest';
import { runShim, shimConfigSchema } from '../../firmware-shim/index.ts';

const faultsOf = (input: object): string[] =>
  shimConfigSchema.safeParse({ dataDir: '/data', ...input }).error?.issues.map(({ message }) => message) ?? [];

it.each([
  [{ username: 'ann' }, 'a username requires a password'],
  [{ password: 'secret' }, 'a password requires a username'],
  [{ username: 'ann', siteKey: 'key' }, 'omit username: with the site key, the device logs in under its own name'],
  [{ brokers: ['mqtt://host:99999'] }, 'invalid host or port (at most 65535)'],
  [{ time: { mode: 'udp' }, siteKey: 'key' }, 'time over UDP needs a server'],
  [{ time: { mode: 'udp', servers: ['h:1'] } }, 'time over UDP needs the site key or a password'],
  [{ time: { servers: ['h:1'] } }, 'servers require mode udp'],
  [{ time: { mode: 'udp', servers: ['h'] }, siteKey: 'key' }, 'must be host:port or [address]:port'],
])('a configuration with %j is refused', (input, message) => {
  expect(faultsOf(input)).toEqual([message]);
});

it('accepts a user name with its password, the site key alone, or neither', () => {
  expect([{ username: 'ann', password: 'secret' }, { siteKey: 'key' }, {}].map(faultsOf)).toEqual([[], [], []]);
});

it('reports that it found no sensor when asked to print one reading', async () => {
  const [out, error] = [process.stdout, process.stderr].map((stream) =>
    vi.spyOn(stream, 'write').mockImplementation(() => true),
  );
  try {
    expect(await runShim({ once: true, sysfsRoot: '/nowhere' })).toBe(1);
    expect(error?.mock.calls.join('')).toContain('No sensor was found under /nowhere');
  } finally {
    out?.mockRestore();
    error?.mockRestore();
  }
});
