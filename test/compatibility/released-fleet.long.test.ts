import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { hasNoRecipient } from '../../core/protocol/alerts/alert-selection.ts';
import type { AlertsView } from '../../core/protocol/index.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { isRunning, lattice, type TestMesh } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';
import { firstOf, sweep } from '../support/tier.ts';
import { call, report } from './feature-scenario.ts';
import { definitions, RECORDED_MS, startContact } from './fleet-scenario.ts';
import { backupOf, extractData, releases } from './releases.ts';
import { HOUR_MS, prepareNode, publishAs, recordedSite, rows } from './serve-scenario.ts';

const KILL_AT_WRITE = { NODE_OPTIONS: `--require=${join(import.meta.dirname, '../support/kill-at-write.cjs')}` };
/** The fields that say what the site is doing now, rather than what its users have defined. */
const STATE = /^(active|deliveries|state|reason|reasonFact|reported|warnings|warningFacts|canUseDeviceTimer)$/;

/** A release's listing without its state, and without the texts that encoded a whole selector as one `device`. */
function defined(listed: unknown): object {
  const copy = JSON.parse(JSON.stringify(listed), (key, value) => (STATE.test(key) ? undefined : value));
  for (const automation of copy.automations.automations) {
    delete automation.sinceMs;
    // A revision is opaque, and now has another form.
    automation.revision = expect.any(String);
  }
  // The site's contact now also gets the alarms of the rules without recipients.
  const unheard = copy.alerts.rules.filter(hasNoRecipient).map(({ name }) => name);
  for (const contact of copy.alerts.contacts)
    if (contact.isDefault) contact.rules = expect.arrayContaining([...contact.rules, ...unheard]);
  for (const rule of copy.alerts.rules)
    for (const each of [rule, ...rule.silences, ...(rule.recurringSilences ?? [])])
      if (each.device.includes(',')) delete each.device;
  return copy;
}

for (const release of firstOf(releases('fleet.tar.gz').toReversed()))
  describeWithPeers(`a fleet of ${release}`, ['faketime'], () => suite(release));

function suite(release: string): void {
  const site = recordedSite(release, 'fleet.tar.gz');

  async function prepare(isBackup = false): Promise<TestMesh> {
    const clock = new FakeClock(RECORDED_MS + HOUR_MS / 12 - Date.now());
    const node = Object.assign(await prepareNode(), { env: { ...clock.env, LATTICE_LOG_LEVEL: 'info' } });
    onTestFinished(() => node.destroy().finally(() => clock.destroy()));
    if (!isBackup) extractData(release, node.dataDir, 'fleet.tar.gz');
    else
      expect(await lattice('restore', backupOf(release, 'fleet.backup'), '--data', node.dataDir)).toMatchObject({
        code: 0,
      });
    return node;
  }

  const values = async (node: TestMesh, device: string, field: string) =>
    (await rows(node, `SELECT ${field} FROM reading WHERE device = '${device}'`)).map(([, value]) => value);
  const warm = async (node: TestMesh) =>
    Object.fromEntries(
      (await call<AlertsView>(node, 'GET', '/alerts')).active
        .filter(({ rule, state }) => rule === 'warm' && state === 'firing')
        .map(({ device, ack, isSilenced }) => [device, ack?.comment ?? (isSilenced ? 'silenced' : 'open')]),
    );

  async function expectWhole(node: TestMesh, isBackup = false): Promise<void> {
    await expect.poll(() => definitions(node)).toMatchObject(defined(site.outputs['definitions']![0]));
    const sent = Array.from({ length: isBackup ? 0 : site.acknowledged }, (_, v) => v);
    await expect.poll(() => values(node, 'meter', 'v')).toEqual(sent);
    if (!isBackup) await expect.poll(() => warm(node)).toEqual({ 'fr-1': 'On my way', 'fr-2': 'open' });
    const statusFor = async (user: string, device: string) => {
      const headers = { authorization: basicAuthHeader(user, site.passwords[user]!) };
      return (await fetch(`${node.endpoints.gateways[0]!.http}/devices/home/${device}`, { headers })).status;
    };
    await expect.poll(() => statusFor('maria', 'fr-1')).toBe(200);
    expect(await statusFor('maria', 'fr-3')).toBe(404);
  }

  it.each(firstOf(['folder', 'backup']))('keeps its definitions, alerts and permissions in a %s', async (kind) => {
    const [node, contact] = [await prepare(kind === 'backup'), await startContact()];
    onTestFinished(contact.stop);
    await node.up();
    await expectWhole(node, kind === 'backup');
    await publishAs(node, site, 'soil', [['soil/bed', '2c']]);
    await expect.poll(() => values(node, 'soil.bed', 'moisture')).toEqual([21, 22]);
    for (const name of ['fr-3', 'fr-4']) await report(node, site, name, { temperature: -5, battery: 90 });
    await expect.poll(() => warm(node)).toMatchObject({ 'fr-3': 'silenced', 'fr-4': 'open' });
    await expect.poll(() => contact.notified).toContain('warm firing fr-4');
    expect(contact.notified.filter((each) => each.startsWith('warm resolved'))).toEqual([]);

    // The first start has rewritten every old record.
    expect(node.stderr.includes('migrated KV records')).toBe(kind === 'folder');
    await node.interrupt();
    node.stderr = '';
    await node.up();
    expect(await warm(node)).toMatchObject({ 'fr-4': 'open' });
    expect(node.stderr).not.toContain('migrated KV records');
  });

  it('opens whole after a kill at any write of its first start', { timeout: sweep(600_000, 3_600_000) }, async () => {
    const counted = await prepare();
    Object.assign(counted.env, KILL_AT_WRITE);
    await counted.up();
    await expect.poll(() => counted.stderr).toMatch(/lattice\/site\/.*migrated KV records/);
    await counted.destroy();
    const migrating = counted.stderr.slice(0, counted.stderr.lastIndexOf('migrated KV records'));
    const writes = migrating.match(/^write \d+$/gm)!.length;
    const all = Array.from({ length: writes }, (_, index) => index + 1);
    for (const write of sweep([writes - 2], all)) {
      const node = await prepare();
      const { env } = node;
      node.env = { ...env, ...KILL_AT_WRITE, KILL_AT_WRITE: String(write) };
      await node.launch().catch((error) => expect(error.message).toContain('ended with code null'));
      await expect.poll(() => isRunning(node.pid)).toBe(false);
      node.env = env;
      await node.up();
      await expectWhole(node).catch((cause) => Promise.reject(new Error(`after write ${write}`, { cause })));
      await node.destroy();
    }
  });
}
