import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Page } from 'playwright-core';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { EDITS } from '../../../../core/operations/edits.ts';
import { METRIC_SETTINGS } from '../../../../core/operations/metrics.ts';
import { MODBUS_PEERS, startModbusServer } from '../../../support/modbus.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import type { Farm } from '../../support/farm.ts';
import { choose, openTab } from '../../support/menus.ts';

const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();
const field = (page: Page, label: string) => page.getByLabel(label, { exact: true });
const card = (page: Page, name: string) => page.getByRole('region', { name, exact: true }).innerText();
/** Asks for a preview, and returns the error at the field. */
async function errorAt(page: Page, label: string): Promise<string> {
  await press(page, 'Preview');
  return page
    .locator('.field', { has: field(page, label) })
    .getByRole('alert')
    .innerText();
}

export default (farm: Farm): void => {
  const open = async (way: string, width: number): Promise<Page> => {
    const page = await farm.open('/devices/-/new', { width });
    await press(page, way === 'Import a file' ? way : 'Meter');
    if (way === 'Import a file') return page;
    await field(page, 'Firmware').selectOption({ label: way });
    await field(page, 'Read every').fill('2 seconds');
    if (/modbus/i.test(way)) await field(page, 'Model').selectOption('sdm120');
    return page;
  };
  const listed = async () => (await farm.call(DEVICES.list)).map(({ device }) => device);
  async function addAndRemove(
    page: Page,
    device: string,
    source: string,
    whileAdded?: () => Promise<void>,
  ): Promise<void> {
    expect(await listed()).not.toContain(device);
    await press(page, 'Add device');
    await openTab(page, 'Settings');
    await page.getByText(`Read every 2 s from ${source}`).waitFor();
    expect(await listed()).toContain(device);
    await whileAdded?.();
    await choose(page, 'Actions', 'Remove');
    await press(page, 'Remove device');
    await vi.waitFor(async () => expect(await listed()).not.toContain(device), 30_000);
  }

  describeWithPeers('adding a Modbus device', MODBUS_PEERS, () => {
    it('previews, adds and removes it on a phone', async () => {
      const server = await startModbusServer({ 1: { input: { 0: [215] } } });
      onTestFinished(() => server.stop());
      const page = await open('Modbus', 360);
      await field(page, 'Name').fill('Cold room');
      await field(page, 'Address').fill('tcp://127.0.0.1');
      await field(page, 'Unit ID').waitFor({ state: 'detached' });
      await field(page, 'Address').fill(`127.0.0.1:${server.port}`);
      expect(await errorAt(page, 'Name')).toContain('There is a device');
      await field(page, 'Name').fill('Bench probe');
      await press(page, 'Preview');
      expect(await card(page, 'Preview')).toMatch(/illegal data address.*Add device anyway/s);
      await field(page, 'Model').selectOption('Another model');
      const map = await field(page, 'Register map').getAttribute('placeholder');
      await field(page, 'Register map').fill('map.yaml');
      expect(await errorAt(page, 'Register map')).toMatch(/expected/i);
      await field(page, 'Register map').fill(map ?? '');
      await press(page, 'Preview');
      expect(await card(page, 'Preview')).toMatch(/21\.5\s*°C/);
      await farm.check(page, 'adding-modbus');
      await addAndRemove(page, 'bench-probe', `tcp://127.0.0.1:${server.port}`);
    });
  });

  describe('adding', () => {
    it('adds a plug by its label, and offers it as a replacement [full]', async () => {
      const page = await farm.open('/devices/-/new', { width: 360 });
      await press(page, 'Plug');
      await field(page, 'Firmware').selectOption('Tasmota');
      await field(page, 'Name').fill('Lüfter Süd');
      await farm.check(page, 'adding-plug');
      await press(page, 'Add device');
      expect(await card(page, 'Settings for Lüfter Süd')).toMatch(/Username\s+lufter-sud/);
      const params = { site: farm.mesh.endpoints.site, device: 'lufter-sud' };
      onTestFinished(async () => void (await farm.call(DEVICES.remove, { params })));
      await farm.report('lufter-sud', { power: 1 });
      await page.getByRole('link', { name: 'Open Lüfter Süd' }).waitFor();
      const old = await farm.open('/devices/fan', { width: 360 });
      await choose(old, 'Actions', 'Rename or replace');
      await field(old, 'Change').selectOption('new');
      expect(await errorAt(old, 'Replaced by')).toBe('Choose the new device.');
      await field(old, 'Replaced by').selectOption({ label: 'Lüfter Süd' });
      expect(await field(old, 'Replaced by').locator('[value=fan]').count()).toBe(0);
      await field(old, 'Where both have readings').selectOption('mix');
      await press(old, 'Preview');
      await old.getByText('under the name lufter-sud').waitFor();
      await farm.check(old, 'replacement');
    });

    it('previews, adds and removes a web address, and hides its key [full]', async () => {
      let key = 'sesame';
      const server = createServer(({ headers }, response) =>
        response.writeHead(headers['x-key'] === key ? 200 : 401).end('{"power":1500}'),
      );
      await once(server.listen(0, '127.0.0.1'), 'listening');
      onTestFinished(() => void server.close());
      const address = `127.0.0.1:${(server.address() as AddressInfo).port}/now`;
      const page = await open('Web address', 1280);
      await field(page, 'Name').fill('Roof inverter');
      await field(page, 'Address').fill(`${address}?key=sesame`);
      await field(page, 'Headers').fill('sesame');
      expect(await errorAt(page, 'Headers')).toContain('NAME: VALUE');
      await field(page, 'Headers').fill('X-Key: sesame');
      await press(page, 'Preview');
      expect(await card(page, 'Preview')).toMatch(/1,?500/);
      await addAndRemove(page, 'roof-inverter', `http://${address}?…`, async () => {
        key = 'changed';
        await page.getByRole('main').getByText('The server answered 401').waitFor();
        await farm.check(page, 'adding-failed');
      });
    });

    it('asks about an ambiguous file, and stores it only after its preview [full]', async () => {
      const all = { device: ['old-logger'] };
      const stored = async () =>
        (await farm.call(EDITS.delete, { body: { ...all, dryRun: true } })).matches[0]?.count ?? 0;
      const page = await open('Import a file', 360);
      const choose = (buffer: Buffer) =>
        field(page, 'File').setInputFiles({ name: 'log.csv', mimeType: 'text/csv', buffer });
      await choose(Buffer.alloc(10_000_001));
      expect(await errorAt(page, 'File')).toContain('up to 10 MB');
      await choose(Buffer.from('Time;Temperature (°F);Rain\n01/02/2026 10:00;41,0;2\n01/02/2026 11:00;50,0;1\n'));
      await field(page, 'Device').fill('Old logger');
      expect(await errorAt(page, 'Date order')).toMatch(/is ambiguous; set “Date order”\.$/);
      await field(page, 'Date order').selectOption('Day first');
      await press(page, 'Preview');
      expect(await card(page, 'Preview')).toMatch(/old-logger.*1 Feb 2026, 10:00.*5\.0\s°C.*10\.0\s°C/s);
      await farm.check(page, 'adding-import');
      await page.getByText('More options').click();
      await field(page, 'Meter values').selectOption('Use in each interval');
      await page.getByRole('region', { name: 'Preview' }).waitFor({ state: 'detached' });
      await press(page, 'Preview');
      await card(page, 'Preview');
      expect(await stored()).toBe(0);
      onTestFinished(async () => void (await farm.call(EDITS.delete, { body: all })));
      await press(page, 'Import');
      await card(page, 'Stored');
      expect(await stored()).toBe(2);
      const metrics = await farm.call(METRIC_SETTINGS.list, { query: { device: 'old-logger' } });
      expect(metrics.map(({ settings }) => settings)).toEqual([{ kind: 'amount' }, {}]);

      await choose(
        Buffer.from('time,device,metric,value,unit,time_utc\n,old-logger,Depth,7,cm,2026-02-01T10:00:00.000Z\n'),
      );
      await press(page, 'Preview');
      await card(page, 'Preview');
      await press(page, 'Import');
      await card(page, 'Stored');
      const [depth] = await farm.call(METRIC_SETTINGS.list, { query: { device: 'old-logger' } });
      expect(depth).toMatchObject({ metric: 'Depth', settings: { unit: 'cm' } });

      const rows = [2, 1, 3].map((use, at) => `2026-02-01 0${at}:00,2026-02-01 0${at + 1}:00,${use}`);
      await choose(Buffer.from(['From,To,Import kWh', ...rows].join('\n')));
      await field(page, 'Device').fill('old-logger');
      await press(page, 'Preview');
      expect(await card(page, 'Preview')).toContain('Import kWh: Use in each interval, in kWh.');
      await press(page, 'Import');
      await card(page, 'Stored');
      const [, bought] = await farm.call(METRIC_SETTINGS.list, { query: { device: 'old-logger' } });
      expect(bought?.settings).toEqual({ unit: 'kWh', kind: 'amount' });
    });
  });
};
