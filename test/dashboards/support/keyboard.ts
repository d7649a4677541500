import type { Locator } from 'playwright-core';
import { expect } from 'vitest';

/** Takes one round trip to the browser, where `evaluate` takes several. */
export const hasFocus = (target: Locator): Promise<boolean> =>
  target.evaluateAll((all) => all.length === 1 && all[0] === document.activeElement);

export async function tabTo(target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; !(await hasFocus(target)); presses++) {
    expect(presses, `Tab does not reach ${target}`).toBeLessThan(80);
    await target.page().keyboard.press('Tab');
  }
}

export async function press(target: Locator): Promise<void> {
  await tabTo(target);
  await target.page().keyboard.press('Enter');
}
