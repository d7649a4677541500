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

/**
 * Loads axe-core into the page through the DevTools protocol, so that V8 can reuse the compiled script on later pages. `page.evaluate` uses
 * `eval`, which would compile it every time.
 */
async function loadAxe(page: Page): Promise<void> {
  const session = await page.context().newCDPSession(page);
  const { exceptionDetails } = await session.send('Runtime.evaluate', { expression: AXE });
  expect(exceptionDetails).toBeUndefined();
}

/**
 * Runs axe-core in the page, and returns the serious and critical accessibility violations. A violation always has the impact level of its
 * rule, so minor and moderate rules need not run.
 */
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
 * Asserts that the page has no horizontal overflow at phone width or at desktop width. `test:full` also audits accessibility at both, on
 * the phone in dark mode. With `isAlwaysAudited`, the other suites audit it at the width that matches the current viewport.
 */
export async function auditPage(
  page: Page,
  name: string,
  screenshot: 'window' | 'page' = 'window',
  isAlwaysAudited = false,
): Promise<void> {
  const size = page.viewportSize()!;
  const [own, other] = size.width < 800 ? [PHONE, DESKTOP] : [DESKTOP, PHONE];
  for (const { colorScheme, width } of [other, own]) {
    const isAudited = IS_FULL || SAVES_SCREENSHOTS || (isAlwaysAudited && width === own.width);
    if (isAudited && !(await page.evaluate(() => 'axe' in window))) await loadAxe(page);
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
