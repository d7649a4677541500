import { expect, test } from 'vitest';
import { WATCHDOG_LINES } from '../../cli/commands/service/unit.ts';
import { startWatchdog } from '../../server/watchdog.ts';

test('the unit does not arm the watchdog, since an older release would not ping it', () => {
  expect(WATCHDOG_LINES).not.toMatch(/^WatchdogSec=/m);
});

test.each([
  ['systemd 246 (246.6-1)', ['WATCHDOG_USEC=3600000000', 'WATCHDOG_USEC=120000000']],
  ['systemd 245 (245.4-4ubuntu3)', []],
  ['', []],
])('the node arms the watchdog only if pings are reliable: "%s"', async (version, expected) => {
  const [sent, warnings]: [string[], string[]] = [[], []];
  const watchdog = startWatchdog((text) => warnings.push(text), {
    env: { NOTIFY_SOCKET: '@x', WATCHDOG_USEC: /^Environment=WATCHDOG_USEC=(\d+)$/m.exec(WATCHDOG_LINES)?.[1] },
    version: () => version,
    notify: (state) => sent.push(state),
  });
  watchdog.watch({ pingStore: () => true });
  await Promise.resolve();
  watchdog.stop();
  expect(sent).toEqual(['READY=1', ...expected]);
  expect(warnings).toHaveLength(expected.length === 0 ? 1 : 0);
});
