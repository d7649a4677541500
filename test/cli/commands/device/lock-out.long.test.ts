import { afterAll, beforeAll, expect, it } from 'vitest';
import { loadEndpoints, readSecrets, saveEndpoints } from '../../../../core/site/local-mesh/index.ts';
import { PlainBroker } from '../../../support/plain-broker.ts';
import { CliSite } from '../../support/site.ts';

const broker = new PlainBroker();
let site: CliSite;
beforeAll(async () => {
  [site] = await Promise.all([CliSite.startOnTestClock(), broker.start()]);
  const brokers = [{ id: 'b1', host: '127.0.0.1', port: broker.port, wsPort: 1, pid: 1 }];
  await saveEndpoints(site.data, { ...loadEndpoints(site.data), brokers });
});
afterAll(async () => {
  await site?.stop();
  await broker.kill();
});

const accessTold = () => broker.received.filter(({ kind }) => kind === 'access').map(({ payload }) => payload);

it('locks a device out and readmits it, and audits both', async () => {
  const beforeS = Math.floor(Date.now() / 1_000);
  const out = await site.run('device lock-out kitchen');
  expect(out).toMatchObject({ code: 0, stderr: '', stdout: expect.stringMatching(/^kitchen is locked out\./) });
  const { issuedSince } = JSON.parse(accessTold()[0] as string);
  expect(issuedSince).toBeGreaterThan(beforeS);
  const undone = await site.run('device lock-out kitchen --undo --json');
  expect(JSON.parse(undone.stdout)).toEqual({ site: 'home', device: 'kitchen', isLockedOut: false });
  expect(accessTold()[1]).toBe('');
  const { stdout } = await site.run('audit list');
  expect(stdout).toMatch(new RegExp(`operator +device\\.lock-out .*"issuedSince":${issuedSince}`));
  expect(stdout).toMatch(/operator +device\.let-in .*"device":"kitchen"/);
});

it('audits a drain and its outcome', async () => {
  expect((await site.run('drain b9')).code).toBe(2);
  const { stdout } = await site.run('audit list');
  expect(stdout).toMatch(/broker\.drain +\{"broker":"b9"\}/);
  expect(stdout).toMatch(/broker\.drain\.failed .*USAGE/);
});

it('locks a device out also while no gateway answers, and defers the audit entry', async () => {
  for (const { name } of site.gateways.raft.all) await site.gateways.kill(name);
  const out = await site.run('device lock-out cellar --issued-since 7');
  expect(out).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(
      /^Warning: .* cellar was not renamed\.\nThe audit entry \(device\.lock-out\) is deferred/,
    ),
  });
  expect(accessTold().at(-1)).toBe('{"issuedSince":7}');
});

it("replaces the site key in the node's folder while no gateway answers", async () => {
  const before = readSecrets(site.data)?.siteKey;
  expect(await site.run('key rotate')).toMatchObject({ code: 0, stderr: expect.stringContaining('is deferred') });
  expect(readSecrets(site.data)?.siteKey).not.toBe(before);
});
