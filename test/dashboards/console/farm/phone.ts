import { expect, it } from 'vitest';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import { SETTINGS } from '../../../../core/operations/settings.ts';
import { describeWithNtfy, startNtfy } from '../../../support/ntfy.ts';
import type { Farm } from '../../support/farm.ts';

const STAFF = { username: 'picker', password: 'a-long-staff-password' };

export default (farm: Farm): void =>
  describeWithNtfy('your phone', () => {
    it('is saved after a confirmed test, for the owner and then for staff', async () => {
      const ntfy = await startNtfy({ user: 'farm', password: 'secret' });
      let page = await farm.open('/alerts', { width: 360 });
      const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
      const received = async () => {
        const topic = await page.locator('dialog .code-block pre').innerText();
        const link = await page.getByRole('link', { name: 'open the app' }).getAttribute('href');
        expect(link).toBe(`${ntfy.url(topic).replace(/^.*@/, 'ntfy://')}?secure=false`);
        await press('Send a test');
        await page.getByText('Did it arrive?').waitFor();
        return ntfy.messages(topic);
      };
      const finish = (name: string) => press(name).then(() => page.getByRole('dialog').waitFor({ state: 'detached' }));
      await press('Your phone');
      await press('E-mail');
      await page.getByText('Outlook.com and Hotmail refuse').waitFor();
      await farm.check(page, 'phone-mail');
      await press('ntfy');
      await page.getByLabel('ntfy server').fill(ntfy.url(''));
      await farm.check(page, 'phone-ntfy');
      expect(await received()).toMatchObject([{ message: 'This is a test. Alarms from home will arrive here.' }]);
      await farm.check(page, 'phone-confirm');
      await press('Nothing arrived');
      await page.getByText('turn off battery saving').waitFor();
      expect((await farm.call(ALERTS.view)).contacts).toEqual([]);
      expect(await received()).toHaveLength(2);
      await finish('It arrived');
      const { notify = '' } = (await farm.call(SETTINGS.get)).settings;
      expect((await farm.call(ALERTS.view)).contacts).toMatchObject([{ name: notify, isDefault: true }]);
      await farm.check(page, 'phone-contacts');
      await press('Services');
      await page.getByLabel('Let staff set their own contact').check();
      await farm.check(page, 'phone-services');
      await finish('Save services');

      await farm.mesh.cli(`user add picker --role staff --device fan --password ${STAFF.password}`);
      await expect.poll(async () => (page = await farm.open('/alerts', { width: 360, user: STAFF }))).toBeDefined();
      await press('Your phone');
      await expect.poll(() => page.locator('dialog .filters button').allInnerTexts()).toEqual(['ntfy']);
      expect(await page.locator('dialog input').count()).toBe(0);
      expect(await received()).toHaveLength(1);
      await finish('It arrived');
      await page.getByText('only alerts that picker may see').waitFor();

      await farm.call(SETTINGS.set, { body: { notify: null } });
      for (const name of [notify, 'picker']) await farm.call(ALERTS.removeContact, { params: { name } });
      await farm.call(ALERTS.setServices, { body: { ntfy: null, allowsStaff: false } });
      await farm.mesh.cli('user remove picker --yes');
    });
  });
