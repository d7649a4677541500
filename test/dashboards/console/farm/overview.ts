import { describe, expect, it } from 'vitest';
import { AUTOMATIONS } from '../../../../core/operations/automations.ts';
import type { Farm } from '../../support/farm.ts';
import { FARM_DEVICES } from '../../support/farm-history.ts';

export default (farm: Farm): void => {
  describe('overview', () => {
    it('shows every device under its label', async () => {
      const page = await farm.open('/');
      for (const { label } of Object.values(FARM_DEVICES))
        await expect.poll(() => page.locator('main').innerText()).toContain(label);
      await farm.check(page, 'farm');
    });

    it.each(['fan', 'valve'] as const)('switches the %s', async (device) => {
      for (const state of ['on', 'off'] as const) {
        await farm.call(AUTOMATIONS.switch, { params: { site: 'home', device }, body: { state } });
        await expect.poll(() => farm[device].toggles.at(-1)).toBe(state.toUpperCase());
      }
    });
  });
};
