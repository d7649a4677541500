import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { firstOf } from '../support/tier.ts';
import { type Peers, startPeers } from './feature-peers.ts';
import { call, cli, DAY, type FeatureSite, featureFields, plugIn, report, upload } from './feature-scenario.ts';
import { backupOf, extractData, releases } from './releases.ts';
import { HISTORY, publishAs, recordedSite, rows } from './serve-scenario.ts';

const FIXTURES = ['features.tar.gz', 'features.backup'] as const;
const CASES = FIXTURES.flatMap((file) =>
  releases(file)
    .toReversed()
    .map((release) => [file, release] as const),
);

describe.each(firstOf(CASES))('%s of %s', (file, release) => {
  const site = recordedSite<FeatureSite>(release, 'features.tar.gz');
  let node: TestNode;
  let peers: Peers;

  beforeAll(async () => {
    peers = await startPeers(300);
    node = await TestNode.prepare();
    if (file === 'features.tar.gz') extractData(release, node.dataDir, file);
    else expect(await lattice('restore', backupOf(release, file), '--data', node.dataDir)).toMatchObject({ code: 0 });
    await node.up();
  });
  afterAll(async () => {
    await node.destroy();
    peers.stop();
  });

  const output = async (line: string) => (await patiently(() => cli(node, line)))[0];
  const values = async (device: string, field: string) =>
    (await rows(node, `SELECT "${field}" FROM reading WHERE device = '${device}'`)).map(([, value]) => value);
  const expectValues = (device: string, field: string, expected: unknown[]) =>
    expect.poll(() => values(device, field)).toEqual(expected);

  it('has every acknowledged reading once, calibrated as at its receive time', async () => {
    const sent = Array.from({ length: file === 'features.backup' ? 0 : site.acknowledged }, (_, v) => 2 * v);
    await expectValues('meter', 'v', [-1, ...sent]);
    expect(await output(`data consumption --device house --every 1w ${DAY}`)).toMatchObject({ consumption: 8.5 });
  });

  it('applies the offset, the valid range and the formula', async () => {
    await report(node, site, 'outside', { temperature: 12 });
    await expectValues('outside', 'temperature', [10, 10, 12]);
    await report(node, site, 'greenhouse', { temperature: 85 }, { temperature: 32.5 });
    await expectValues('greenhouse', 'temperature', [20, 35, 32]);
    await expectValues('greenhouse', 'temperature~raw', [35.5, 85, 32.5]);
    await expect.poll(() => values('greenhouse', 'gain')).toEqual(expect.arrayContaining([25, 20]));
    expect(JSON.stringify(await output('metric list greenhouse'))).toContain('Luft süd');
  });

  it('keeps the rename and the deletion', async () => {
    const kept = HISTORY.map(({ temperature }) => temperature).filter((value) => value !== -35);
    await report(node, site, 'tasmota_A1', { temperature: -18 });
    await expectValues('freezer', 'temperature', [...kept, -18]);
    await expectValues('tasmota_A1', 'temperature', []);
  });

  it('reads a topic by its input rule', async () => {
    await publishAs(node, site, 'boiler', [['boiler/data', '{"t":700}']]);
    await expectValues('boiler', 'temperature', [65, 70]);
    expect(JSON.stringify(await output('input list'))).toContain('boiler/log/#');
  });

  it('accepts uploads only at the current URL', async () => {
    expect(await upload(node, site.uploads.revoked, { temperature: 99 })).toBe(401);
    expect(await upload(node, site.uploads.valid, { temperature: 5 })).toBeLessThan(300);
    await expectValues('logger', 'temperature', [4, 5]);
  });

  it('polls with the stored header and register map', async () => {
    await expect.poll(async () => new Set(await values('inverter', 'power'))).toEqual(new Set([215, 300]));
    await expect.poll(async () => new Set(await values('probe', 'temperature'))).toEqual(new Set([21.5, 30]));
  });

  it('has the board, which only its valid link opens', async () => {
    expect(await call(node, 'GET', '/boards')).toMatchObject({ boards: site.outputs['boards'] });
    const open = (secret: string) =>
      fetch(new URL('/api/wall', node.endpoints.console), { headers: { 'x-board-link': secret } });
    await expect.poll(async () => (await open(site.links.valid)).text()).toContain('Gewächshaus');
    expect((await open(site.links.revoked)).status).toBe(401);
  });

  it('has the automations', async () => {
    expect(await output('automation list')).toMatchObject({
      automations: [
        { name: 'fan', when: 'temperature > 30', hysteresis: 3, maxRunMs: 7_200_000, isPaused: false },
        { name: 'heat', when: 'temperature < 55 and power@solar > 2000', devices: ['tank'] },
        { name: 'lamp', between: ['22:00-06:00'], isPaused: true },
      ],
    });
  });

  it('switches the fan and notifies', async () => {
    const fan = await plugIn(node, site, 'plug-fan');
    // The fixture was recorded with the fan on, so the automation has exceeded its --max-run and may not switch on again until its
    // condition clears. This reading, below the threshold, clears the condition.
    await report(node, site, 'greenhouse', { temperature: 20 });
    await expect.poll(() => fan.commands.at(-1)).toBe('OFF');
    await expect.poll(() => peers.notifications).toContain('hot resolved');
    await report(node, site, 'greenhouse', { temperature: 36 });
    await expect.poll(() => fan.toggles.at(-1)).toBe('ON');
  });

  it('uses the default hysteresis in an automation and an alert on unlike quantities', async () => {
    const heater = await plugIn(node, site, 'plug-heat');
    await report(node, site, 'solar', { power: 3_000 });
    await report(node, site, 'tank', { temperature: 40 });
    await expect.poll(() => heater.toggles).toEqual(['ON']);
    await expect.poll(() => peers.notifications).toContain('surplus firing');
    await report(node, site, 'tank', { temperature: 90 });
    await expect.poll(() => heater.toggles).toEqual(['ON', 'OFF']);
    await expect.poll(() => peers.notifications).toContain('surplus resolved');
  });

  if (file !== 'features.tar.gz') return;
  it('keeps the JSON fields', () =>
    eventually(async () => {
      const fields = await featureFields(node);
      // The board's link was opened above, which unties it from its issuer.
      const expected = site.fields.filter((line) => !/links\[\]\.(byMs|loginId)/.test(line));
      expect(expected.filter((line) => !fields.includes(line))).toEqual([]);
    }));
});
