import { readFileSync } from 'node:fs';
import type axe from 'axe-core';
import type { Page } from 'playwright-core';
import { expect } from 'vitest';

export const ARTIFACTS = new URL('../../../.artifacts/', import.meta.url).pathname;
const AXE = readFileSync(new URL(import.meta.resolve('axe-core/axe.min.js')), 'utf8');

type LoadedAxe = typeof axe & { _audit: { rules: axe.Rule[] } };

/** V8 reuses the compiled script on later pages, which it cannot do for the `eval` behind `page.evaluate`. */
async function loadAxe(page: Page): Promise<void> {
  const session = await page.context().newCDPSession(page);
  const { exceptionDetails } = await session.send('Runtime.evaluate', { expression: AXE });
  expect(exceptionDetails).toBeUndefined();
}

/** Runs in the page. A rule's impact is that of all its violations, so the lesser rules need not run. */
async function seriousViolations(): Promise<string[]> {
  const loaded = Reflect.get(window, 'axe') as LoadedAxe;
  const lesser = loaded._audit.rules.filter(({ impact }) => impact === 'minor' || impact === 'moderate');
  const rules = Object.fromEntries(lesser.map(({ id }) => [id, { enabled: false }]));
  const { violations } = await loaded.run({ rules, resultTypes: ['violations'], selectors: false });
  return violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`);
}

/**
 * Audits the page for accessibility and overflow, in dark mode at phone width and in light mode at desktop width. With
 * LATTICE_SCREENSHOTS=1, it saves both views in .artifacts/.
 */
export async function auditPage(page: Page, name: string, screenshot: 'window' | 'page' = 'window'): Promise<void> {
  if (!(await page.evaluate(() => 'axe' in window))) await loadAxe(page);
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
    expect.soft(await page.evaluate(seriousViolations), `${name}, ${colorScheme}`).toEqual([]);
    if (!process.env['LATTICE_SCREENSHOTS']) continue;
    await page.screenshot({
      fullPage: screenshot === 'page',
      path: `${ARTIFACTS}console-${name.split('?')[0]!.replace(/\W+/g, '-')}-${colorScheme}.png`,
    });
  }
}
