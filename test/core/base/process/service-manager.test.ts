import { expect, it } from 'vitest';
import { notifyServiceManager } from '../../../../core/base/process/service-manager.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';

function setUp(env: Record<string, string>, more = {}) {
  const clock = new VirtualClock();
  const told: string[] = [];
  const health = { isWell: true };
  const options = {
    ...more,
    env,
    clock,
    isWell: () => health.isWell,
    onFailed: () => {},
    notify: (it: string) => told.push(it),
  };
  return { clock, told, health, manager: notifyServiceManager(options) };
}

it('sends READY, then watchdog pings while healthy', async () => {
  const { clock, told, health, manager } = setUp({ NOTIFY_SOCKET: '/run/systemd/notify', WATCHDOG_USEC: '30000000' });
  expect(told).toEqual(['READY=1']);
  const pass = async (): Promise<void> => {
    clock.advance(10_000);
    await new Promise(setImmediate);
  };
  await pass();
  await pass();
  expect(told).toEqual(['READY=1', 'WATCHDOG=1', 'WATCHDOG=1']);
  health.isWell = false;
  await pass();
  expect(told).toHaveLength(3);
  health.isWell = true;
  await pass();
  expect(told).toHaveLength(4);
  manager.stop();
  await pass();
  expect(told).toHaveLength(4);
});

it('sends nothing without a socket, and no pings without a watchdog', async () => {
  expect(setUp({}).told).toEqual([]);
  const { clock, told } = setUp({ NOTIFY_SOCKET: '@x' });
  clock.advance(1_000_000);
  expect(told).toEqual(['READY=1']);
});

it('lengthens the timeout during startup', async () => {
  const done = Promise.resolve();
  const { told } = setUp({ NOTIFY_SOCKET: '@x', WATCHDOG_USEC: '30000000' }, { startup: { timeoutMs: 90_000, done } });
  expect(told.at(-1)).toBe('WATCHDOG_USEC=90000000');
  await done;
  expect(told.at(-1)).toBe('WATCHDOG_USEC=30000000');
});
