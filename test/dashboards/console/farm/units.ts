import type { Page } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { BOARDS } from '../../../../core/operations/boards.ts';
import { EDITS } from '../../../../core/operations/edits.ts';
import { METRIC_SETTINGS } from '../../../../core/operations/metrics.ts';
import { NOTES } from '../../../../core/operations/notes.ts';
import { SETTINGS } from '../../../../core/operations/settings.ts';
import { USERS } from '../../../../core/operations/users.ts';
import { type Farm, WIDTHS } from '../../support/farm.ts';
import { choose, openTab } from '../../support/menus.ts';
import { logIn } from '../../support/session.ts';

const POLL = { timeout: 60_000 };
const shows = (page: Page, selector: string, text: RegExp) =>
  expect.poll(() => page.locator(selector).first().innerText(), POLL).toMatch(text);
const press = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: true }).last().click();
const undo = (step: () => Promise<unknown>) => onTestFinished(async () => void (await step()));
const CHART = '.chart[data-metric=temperature]';

export default (farm: Farm): void => {
  const params = { site: 'home', device: 'cold-room' };
  async function addUser(username: string, role: 'reader' | 'staff') {
    const { password } = await farm.call(USERS.add, { body: { username, role, scope: { locations: ['Cold store'] } } });
    undo(() => farm.call(USERS.remove, { params: { username } }));
    return { username, password };
  }

  describe('units', () => {
    it('shows the same pages in °F to the reader who chose it, also after a new login', async () => {
      const user = await addUser('units-reader', 'reader');
      const account = await farm.open('/account', { user, width: WIDTHS[0] });
      await account.getByLabel('Units').selectOption('us');
      await shows(account, 'main', /Saved/);
      await farm.check(account, 'units-account');
      await account.getByRole('link', { name: 'Home' }).click();
      await shows(account, 'main', /39\.2\s*°F/);
      expect(await account.locator('main').innerText()).not.toContain('°C');
      const page = await farm.open('/devices/cold-room?range=90d', { user });
      await shows(page, CHART, /39\.2 °F.*max 49\.1 °F/s);
      await farm.check(page, 'units-device');
      await shows(await farm.open('/devices/cold-room?range=90d'), CHART, /4\.0 °C.*max 9\.5 °C/s);
    });

    it('takes an offset as a difference, limits as temperatures, and leaves the rest alone [full]', async () => {
      const set = (body: object) => farm.call(METRIC_SETTINGS.set, { params, body: { metric: 'probe', ...body } });
      for (const [metric, formula] of [
        ['probe', 'temperature'],
        ['lift', 'temperature@gh-air - temperature'],
      ] as const) {
        await farm.call(METRIC_SETTINGS.add, { params, body: { metric, formula, unit: '°C' } });
        undo(() => farm.call(EDITS.delete, { body: { device: ['cold-room'], metric: [metric] } }));
        undo(() => farm.call(METRIC_SETTINGS.remove, { params, body: { metric } }));
      }
      await set({ min: -12.3456789 });
      await farm.report('cold-room', {});
      undo(() => farm.call(SETTINGS.set, { body: { units: null } }));
      const settings = await farm.open('/settings');
      await settings.getByRole('button', { name: 'Change settings' }).first().click();
      await settings.getByLabel('Units').selectOption('us');
      await press(settings, 'Save');
      await shows(settings, 'main', /Units\s+US/);
      const page = await farm.open('/devices/cold-room?range=90d');
      await shows(page, '.chart[data-metric=lift] header', /36\.0 °F/);
      await openTab(page, 'Settings');
      await press(page, 'Adjust probe');
      expect(await page.getByLabel('Minimum (°F)').inputValue()).toBe('9.78');
      await page.getByLabel('Minimum (°F)').fill('9,78');
      await page.getByLabel('Offset (°F)').fill('-0,9');
      await page.getByLabel('Maximum (°F)').fill('5');
      await press(page, 'Save');
      await shows(page, '.field-error', /above the maximum/);
      await page.getByLabel('Maximum (°F)').fill('122');
      await farm.check(page, 'units-adjust');
      await press(page, 'Save');
      await shows(page, '#metrics', /offset -0\.9 °F/);
      const views = await farm.call(METRIC_SETTINGS.list, { query: { device: 'cold-room' } });
      const saved = views.find(({ metric }) => metric === 'probe')?.settings;
      expect(saved).toMatchObject({ offset: -0.5, min: -12.3456789, max: 50 });

      await openTab(page, 'Readings');
      await shows(page, CHART, /max 49\.1 °F/);
      await choose(page, 'Actions for Temperature', 'Delete a spike…');
      await page.getByLabel('Or above (°F)').fill('49.1');
      await press(page, 'Preview');
      await shows(page, 'dialog', /Nothing matches/);
      await page.getByLabel('Or above (°F)').fill('49');
      await press(page, 'Preview');
      await shows(page, 'dialog', /such as 49\.1 °F/);
    });

    it('marks a guessed unit, until the owner says what the device sends', async () => {
      const cleared = { metric: 'temperature', unit: null, scale: null, offset: null };
      undo(() => farm.call(METRIC_SETTINGS.set, { params, body: cleared }));
      const page = await farm.open('/devices/cold-room/settings');
      await shows(page, '#metrics', /°C is guessed from the name/);
      await press(page, 'Adjust temperature');
      await page.getByLabel('The device sends').fill('°C');
      await farm.check(page, 'units-guessed');
      await press(page, 'Save');
      await shows(page, '#metrics', /^(?!.*guessed).*unit "°C"/s);
    });

    it('asks on Home for a unit that is unknown', async () => {
      const cleared = { metric: 'temperature', unit: null, scale: null, offset: null };
      undo(() => farm.call(METRIC_SETTINGS.set, { params, body: cleared }));
      const unknown = { device: 'cold-room', name: 'Cold room', metric: 'temperature', value: 4, devices: 1 };
      const page = await farm.open('/devices');
      // The farm's devices are shared with other tests, so none of them gets an implausible value.
      await page.route('**/unknown-units*', (route) => route.fulfill({ json: [{ ...unknown, choices: ['°C', 'K'] }] }));
      await page.goto(new URL('/', page.url()).href);
      await shows(page, '#unknown-units', /Temperature of Cold room: 4/);
      await press(page, 'Choose unit');
      await page.getByLabel('The device sends').selectOption('°C');
      await farm.check(page, 'units-unknown');
      await press(page, 'Confirm');
      await expect
        .poll(() => farm.call(METRIC_SETTINGS.list, { query: { device: 'cold-room' } }), POLL)
        .toContainEqual(expect.objectContaining({ settings: expect.objectContaining({ sentIn: '°C' }) }));
    });

    it("shows a board and its link in the board's units, or else in the site's", async () => {
      const item = { kind: 'chart', device: 'cold-room', metric: 'temperature' } as const;
      const board = await farm.call(BOARDS.add, { body: { name: 'Dock', item } });
      undo(() => farm.call(BOARDS.remove, { params: board }));
      const { secret } = await farm.call(BOARDS.link, { params: board, body: { name: 'Tablet' } });
      undo(() => farm.call(SETTINGS.set, { body: { units: null } }));
      expect((await farm.run('site', 'set', '--units', 'US')).stdout).toMatch(/Units +US/);
      const wall = await farm.open(`/wall#${secret}`);
      await shows(wall, CHART, /mean [\d.]+ °F/);
      const page = await farm.open(`/boards/${board.id}`, { width: WIDTHS[0] });
      await choose(page, 'Actions', 'Units');
      await page.getByLabel('Units', { exact: true }).selectOption('metric');
      await press(page, 'Save');
      for (const each of [page, wall]) await shows(each, CHART, /mean [\d.]+ °C/);
      await page.getByRole('link', { name: 'Home' }).click();
      await shows(page, 'main', /39\.2\s*°F/);
    });
  });

  describe('chart notes', () => {
    it('lets staff add and remove their own, on their own devices', async () => {
      const add = async (device: string) => {
        const note = await farm.call(NOTES.add, { body: { device, text: 'Delivery', at: '20h' } });
        undo(() => farm.call(NOTES.remove, { params: { id: note.id } }));
        return note;
      };
      const [user, other] = await Promise.all([addUser('notes-staff', 'staff'), add('cold-room'), add('gh-air')]);
      const page = await farm.open('/devices/cold-room?range=24h', { user, width: WIDTHS[0] });
      await page.locator(`${CHART} .u-over`).click();
      await press(page, /^Add a note at/);
      await page.getByLabel('What happened').fill('Door <b>left</b> open');
      await press(page, 'Add');
      await shows(page, '.chart-notes', /Delivery.*by operator\s+Door <b>left<\/b> open.*by notes-staff/s);
      await farm.check(page, 'notes');
      const note = JSON.parse((await farm.run('note', 'list', 'cold-room', '--json')).stdout).at(-1);
      expect((note.createdAtMs - note.atMs) / 3_600_000).toBeCloseTo(12, 0);
      await press(page, /^Remove the note Door/);
      await press(page, 'Remove');
      await shows(page, '.chart-notes', /by operator\s+Add a note/);

      const staff = await logIn(farm.mesh, user);
      const post = (device: string, at?: string) => staff.send('POST', '/api/gateway/notes', { device, text: 'x', at });
      expect((await staff.send('GET', '/api/gateway/notes?device=gh-air')).body).toEqual([]);
      for (const device of ['gh-air', 'gh-ai']) expect((await post(device)).body.message).toMatch(/^None of your/);
      expect((await post('cold-room', '2200-01-01')).body.message).toContain('future');
      expect((await staff.send('DELETE', `/api/gateway/notes/${other.id}`)).body.message).toContain('not yours');
    });

    it('follows the rename of imported history, and outlasts its deletion', async () => {
      const listed = (device: string) => expect.poll(() => farm.call(NOTES.list, { query: { device } }), POLL);
      await farm.write('logger', [[farm.calendar.lastMonthMs, { depth: 1 }]]);
      const { id } = await farm.call(NOTES.add, { body: { device: 'logger', text: 'Moved' } });
      undo(() => farm.call(NOTES.remove, { params: { id } }));
      await farm.call(EDITS.rename, { params: { ...params, device: 'logger' }, body: { to: 'well' } });
      await listed('well').toMatchObject([{ text: 'Moved' }]);
      const finished = () =>
        expect
          .poll(async () => (await farm.call(EDITS.list)).edits.every(({ state }) => state === 'done'), POLL)
          .toBe(true);
      await finished();
      await farm.call(EDITS.delete, { body: { device: ['well'] } });
      await finished();
      await listed('well').toMatchObject([{ text: 'Moved' }]);
    });
  });
};
