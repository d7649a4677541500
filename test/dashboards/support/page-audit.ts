import axe from 'axe-core';
import type { Page } from 'playwright-core';
import { expect } from 'vitest';

export const ARTIFACTS = new URL('../../../.artifacts/', import.meta.url).pathname;

/** Audits the page for accessibility and overflow, in dark mode at phone width and in light mode at desktop width. */
export async function auditPage(
  page: Page,
  name: string,
  screenshot: 'window' | 'page' | 'none' = 'window',
): Promise<void> {
  await page.evaluate(axe.source);
  for (const [colorScheme, width] of [
    ['dark', 360],
    ['light', 1280],
  ] as const) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    const overflow = (): Promise<number[]> =>
      page.evaluate(() =>
        [...document.querySelectorAll('html, dialog')].map((box) => box.scrollWidth - box.clientWidth).filter(Boolean),
      );
    await expect.poll(overflow, { message: `${name} overflows at ${width} px` }).toEqual([]);
    const { violations } = await page.evaluate<axe.AxeResults>("axe.run({ resultTypes: ['violations'] })");
    const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
    expect
      .soft(
        serious.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`),
        `${name}, ${colorScheme}`,
      )
      .toEqual([]);
    if (screenshot === 'none') continue;
    await page.screenshot({
      fullPage: screenshot === 'page',
      path: `${ARTIFACTS}console-${name.split('?')[0]!.replace(/\W+/g, '-')}-${colorScheme}.png`,
    });
  }
}
