import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { CHROMIUM, PEER_PATH } from '../../../support/peers.ts';
import { launchBrowser } from '../../support/browser.ts';
import { auditPage } from '../../support/page-audit.ts';
import { type Launch, SCREEN, TIME_ZONE } from './driver.ts';

export const chromium: Launch = async (sandbox, consolePort) => {
  const { home, namespace } = sandbox;
  await sandbox.admit(consolePort);
  const executablePath = join(home, 'chromium');
  const script = `#!/bin/sh\nPATH='${PEER_PATH}' exec ip netns exec ${namespace.name} ${CHROMIUM} "$@"\n`;
  writeFileSync(executablePath, script, { mode: 0o700 });
  const { context, close } = await launchBrowser({ executablePath, timezoneId: TIME_ZONE, locale: 'en-GB' });
  onTestFinished(close);
  const page = await context.newPage();
  await page.setViewportSize(SCREEN);
  const errors: string[] = [];
  page.on('pageerror', ({ message }) => errors.push(message));
  return {
    open: (url) => page.goto(url),
    evaluate: (expression) => page.evaluate(expression),
    tap: ({ x, y }) => page.mouse.click(x, y),
    type: (text) => page.keyboard.type(text),
    inspect: (name) => auditPage(page, `journey-${name}`, 'window', true),
    errors: () => errors,
  };
};
