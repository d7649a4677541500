import { readFileSync } from 'node:fs';
import type axe from 'axe-core';
import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import { IS_FULL } from '../../support/tier.ts';

const ARTIFACTS = new URL('../../../.artifacts/', import.meta.url).pathname;
const AXE = readFileSync(new URL(import.meta.resolve('axe-core/axe.min.js')), 'utf8');
const SAVES_SCREENSHOTS = Boolean(process.env['LATTICE_SCREENSHOTS']);
const PHONE = { colorScheme: 'dark', width: 360 } as const;
const DESKTOP = { colorScheme: 'light', width: 1280 } as const;

type LoadedAxe = typeof axe & { _audit: { rules: axe.Rule[] } };

/** V8 reuses the compiled script on later pages, which it cannot do for the `eval` behind `page.evaluate`. */
async function loadAxe(page: Page): Promise<void> {
  const session = await page.context().newCDPSession(page);
  const { exceptionDetails } = await session.send('Runtime.evaluate', { expression: AXE });
  expect(exceptionDetails).toBeUndefined();
}

/** Runs axe in the page. All violations of a rule have that rule's impact, so rules below "serious" are skipped. */
async function seriousViolations(): Promise<string[]> {
  const loaded = Reflect.get(window, 'axe') as LoadedAxe;
  const lesser = loaded._audit.rules.filter(({ impact }) => impact === 'minor' || impact === 'moderate');
  const rules = Object.fromEntries(lesser.map(({ id }) => [id, { enabled: false }]));
  const { violations } = await loaded.run({ rules, resultTypes: ['violations'], selectors: false });
  return violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`);
}

/** With LATTICE_SCREENSHOTS=1, saves a view in .artifacts/. */
export async function saveScreenshot(page: Page, name: string, fullPage = false): Promise<void> {
  if (SAVES_SCREENSHOTS)
    await page.screenshot({ fullPage, path: `${ARTIFACTS}console-${name.replace(/\W+/g, '-')}.png` });
}

/**
 * Checks for overflow on a phone and on a desktop, and audits accessibility on the one that the page is sized for. `isBoth`
 * audits both. The phone is in dark mode.
 */
export async function auditPage(
  page: Page,
  name: string,
  screenshot: 'window' | 'page' = 'window',
  isBoth = IS_FULL,
): Promise<void> {
  if (!(await page.evaluate(() => 'axe' in window))) await loadAxe(page);
  const size = page.viewportSize()!;
  const [own, other] = size.width < 800 ? [PHONE, DESKTOP] : [DESKTOP, PHONE];
  for (const { colorScheme, width } of [other, own]) {
    const isAudited = width === own.width || isBoth || SAVES_SCREENSHOTS;
    if (isAudited) await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    const overflow = (): Promise<number[]> =>
      page.evaluate(() =>
        [...document.querySelectorAll('html, dialog')].map((box) => box.scrollWidth - box.clientWidth).filter(Boolean),
      );
    await expect.poll(overflow, { message: `${name} overflows at ${width} px` }).toEqual([]);
    if (isAudited) expect.soft(await page.evaluate(seriousViolations), `${name}, ${colorScheme}`).toEqual([]);
    await saveScreenshot(page, `${name.split('?')[0]}-${colorScheme}`, screenshot === 'page');
  }
  await page.setViewportSize(size);
}
