import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { addMonths, monthName } from '../../../../core/history/report/calendar.ts';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import { EDITS } from '../../../../core/operations/edits.ts';
import { GATEWAY } from '../../../../core/operations/gateway.ts';
import { METRIC_SETTINGS } from '../../../../core/operations/metrics.ts';
import { NOTES } from '../../../../core/operations/notes.ts';
import { REPORTS } from '../../../../core/operations/reports.ts';
import { SETTINGS } from '../../../../core/operations/settings.ts';
import { USERS } from '../../../../core/operations/users.ts';
import { patiently } from '../../../support/patiently.ts';
import type { Farm } from '../../support/farm.ts';
import { choose } from '../../support/menus.ts';
import { logIn } from '../../support/session.ts';

const POLL = { timeout: 60_000, interval: 100 };
const device = 'cold-room';

export default (farm: Farm): void => {
  const { lastMonth, excursion } = farm.calendar;

  async function addRule(name: string, label: string, when: string, device: string): Promise<void> {
    await farm.call(ALERTS.add, { body: { name, label, when, device } });
    onTestFinished(async () => void (await farm.call(ALERTS.remove, { params: { name } })));
  }

  describe('monthly record', () => {
    it.each([
      { width: 1280, units: 'metric', limit: '8 °C', peak: '9.5 °C' },
      { width: 360, units: 'us', limit: '46.4 °F', peak: '49.1 °F' },
    ] as const)('prints last month at $width px in $units units', async ({ width, units, limit, peak }) => {
      const { id } = await farm.call(NOTES.add, {
        body: { device, at: String(excursion.fromMs), text: 'Door <left> open' },
      });
      const username = `records-${units}`;
      const { password } = await farm.call(USERS.add, {
        body: { username, role: 'staff', scope: { locations: ['Cold store'] } },
      });
      onTestFinished(async () => {
        await farm.call(USERS.remove, { params: { username } });
        await farm.call(NOTES.remove, { params: { id } });
      });
      const user = { username, password };
      const session = await vi.waitFor(() => logIn(farm.mesh, user), { ...POLL, interval: 1_000 });
      await session.send('POST', `/api/gateway${SETTINGS.setUnits.path}`, { units });
      await expect
        .poll(async () => (await session.send('GET', '/record?device=gh-air')).body.message)
        .toBe('No readings of gh-air are stored.');
      const page = await farm.open(`/devices/${device}`, { width, user });
      await choose(page, 'Options', 'Monthly record');
      await page.getByLabel('Lower limit').fill('-0,7');
      await page.getByLabel('Upper limit').fill(String(Number.parseFloat(limit)));
      await page.getByRole('button', { name: 'Open record' }).click();
      await page.getByRole('heading', { name: `Cold room: record for ${monthName(lastMonth)}` }).waitFor();
      const shown = await page.locator('main').innerText();
      expect(shown).toContain(`Above ${limit}: 1 excursion, 2 h in all. Below -0.7`);
      expect(shown).toContain(`${lastMonth}-20 14:00\t${lastMonth}-20 16:00\t2 h\t${peak}`);
      expect(shown).toContain(`${lastMonth}-10 02:10\t${lastMonth}-10 09:00\t6 h 50 min`);
      expect(shown).toMatch(/alert history reaches back only.*audit log reaches back only.*Door <left> open/s);
      await page.evaluate('void (window.print = () => { document.body.id = "printed"; })');
      await page.getByRole('button', { name: 'Print' }).click();
      await page.locator('#printed').waitFor();
      const pdf = await page.pdf(process.env['LATTICE_SCREENSHOTS'] ? { path: `.artifacts/record-${units}.pdf` } : {});
      expect(pdf.toString('latin1').match(/\/Type \/Page\b/g)).toHaveLength(2);
      if (units === 'us') await farm.check(page, 'record');
    });

    it('lists acknowledgements, calibrations and deletions in a file', async () => {
      const params = { site: 'home', device: 'gh-soil' };
      await addRule('record-dry', 'Too dry', 'soil_moisture < 90', 'gh-soil');
      await vi.waitFor(
        () => farm.call(ALERTS.ack, { params: { name: 'record-dry' }, body: { comment: 'watered' } }),
        POLL,
      );
      for (const max of [500, null])
        await farm.call(METRIC_SETTINGS.set, { params, body: { metric: 'soil_moisture', max } });
      await farm.write('gh-soil', [[farm.calendar.todayMs + 1, { soil_moisture: 999 }]]);
      await farm.call(EDITS.delete, {
        body: { device: ['gh-soil'], metric: ['soil_moisture'], from: 'today', above: 900 },
      });
      const file = join(farm.mesh.dataDir, 'record.html');
      const { stdout } = await farm.run(
        'data',
        'report',
        '--device',
        'gh-soil',
        '--month',
        addMonths(lastMonth, 1),
        '-o',
        file,
        '--json',
      );
      expect(JSON.parse(stdout).sections).toMatchObject([{ metric: 'soil_moisture', limits: [{ rule: 'Too dry' }] }]);
      expect(await readFile(file, 'utf8')).toMatch(
        /not over yet.*“Too dry” began.*acknowledged: watered<\/td><td>\w.*highest valid value 500.*Deleted: Soil moisture above 900/s,
      );
      await expect
        .poll(async () => JSON.stringify(await farm.call(EDITS.list)), POLL)
        .not.toMatch(/"(running|waiting)"/);
    });

    it.each([
      [{ month: '2026-13' }, 'must be a month'],
      [{ month: '2199-01' }, 'has not begun'],
      [{ min: 9, max: 8 }, 'must be below'],
      [{ max: 'warm' }, 'must be a number'],
      [{ device: 'gh-air', max: 8 }, 'with --metric: humidity, temperature'],
      [{ device: 'cold-rom' }, 'Did you mean cold-room'],
    ])('refuses %j', async (query, reason) => {
      await expect(farm.call(REPORTS.get, { query: { device, ...query } })).rejects.toThrow(reason);
    });

    it('covers a device that has only imported history', async () => {
      await farm.write('old-logger', [[excursion.fromMs, { temperature: 9 }]]);
      const { sections } = await farm.call(REPORTS.get, { query: { device: 'old-logger', max: 8 } });
      await farm.call(EDITS.delete, { body: { device: ['old-logger'] } });
      await expect
        .poll(async () => JSON.stringify(await farm.call(EDITS.list)), POLL)
        .not.toMatch(/"(running|waiting)"/);
      expect(sections).toMatchObject([{ unit: '°C', limits: [{ count: 1 }], gaps: { length: 2 } }]);
    });

    it('is e-mailed, and shows a failure until then', async () => {
      const { SMTPServer } = createRequire(import.meta.url)('smtp-server');
      const mails: string[] = [];
      const server = new SMTPServer({
        disabledCommands: ['STARTTLS', 'AUTH'],
        disableReverseLookup: true,
        onData: async (stream: Readable, _: unknown, done: (error: Error | null) => void) =>
          done(mails.push(await text(stream)) === 1 ? new Error('busy') : null),
      });
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const smtp = `smtp://127.0.0.1:${server.server.address().port}`;
      await farm.call(ALERTS.addContact, {
        body: { name: 'office', destination: { channel: 'email', to: ['office@example.com'], smtp } },
      });
      onTestFinished(async () => {
        await farm.call(ALERTS.removeContact, { params: { name: 'office' } });
        await new Promise((resolve) => server.close(resolve));
      });
      const page = await farm.open(`/devices/${device}`, { width: 360 });
      for (const name of ['Options', 'Monthly record', 'E-mail monthly'])
        await page.getByRole('button', { name }).click();
      await page.getByLabel('Send to').selectOption('office');
      await page.getByRole('button', { name: 'Start e-mails' }).click();
      await page.getByText('Not delivered').waitFor();
      await farm.check(page, 'record-mail');
      await expect.poll(async () => JSON.stringify(await farm.call(GATEWAY.status)), POLL).toContain('REPORT_NOT_SENT');
      await patiently(async () =>
        expect((await farm.run('kv', 'get', 'lattice/jobs/report-mails')).stdout).toContain('nextDueMs'),
      );
      await page.getByRole('button', { name: 'Try again' }).click();
      await page.getByText(`Last sent: ${monthName(lastMonth)}`).waitFor();
      expect(mails).toHaveLength(2);
      expect(mails[1]).toMatch(
        new RegExp(`Subject: Cold room: record.*1 gap, 6 h 50 min.*cold-room-${lastMonth}.html`, 's'),
      );
      const settings = await farm.open('/settings');
      await settings.getByRole('button', { name: 'Stop e-mails' }).click();
      await expect.poll(() => farm.call(REPORTS.mails), POLL).toEqual([]);
    });
  });
};
