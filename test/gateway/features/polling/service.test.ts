import pino from 'pino';
import { expect, it } from 'vitest';
import { AccountDirectory } from '../../../../core/auth/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { BrokerConnector } from '../../../../core/net/mqtt/index.ts';
import { PollingService } from '../../../../gateway/features/polling/service.ts';

it('has a timer only while a device is to be polled, and reports settings that it cannot use', () => {
  const [clock, accounts] = [new VirtualClock(), new AccountDirectory([])];
  const service = new PollingService({
    site: 'home',
    gateway: 'gateway-1',
    siteKey: 'key',
    connector: new BrokerConnector({ brokers: [] }),
    clock,
    accounts,
    transport: { send: () => false, onFrame: () => () => {}, peers: () => [] },
    isBrokerUp: () => false,
    nameOf: (name) => name,
    timeZone: () => 'UTC',
    latestOf: () => ({ values: {} }),
    log: pino({ level: 'silent' }),
  });
  accounts.onChange((name) => service.update(name));
  const hasTimer = (): boolean => clock.nextDueMs() !== undefined;
  const record = { role: 'device', isRemoved: false, issue: 5, updatedMs: 1 } as const;
  accounts.setRecord('plug', record);
  expect(hasTimer()).toBe(false);
  accounts.setRecord('meter', {
    ...record,
    poll: { kind: 'http', everyMs: 1_000, settings: { url: 'http://127.0.0.1' } },
  });
  expect(hasTimer()).toBe(true);
  accounts.setLockOut('meter', 6);
  expect(hasTimer()).toBe(false);
  accounts.setRecord('plug', { ...record, updatedMs: 2, poll: { kind: 'snmp' } });
  expect(service.problems()).toEqual([
    {
      code: 'POLL_FAILED',
      reason: expect.stringMatching(/^plug: .*settings are invalid/),
      subject: { device: 'plug' },
      values: { device: 'plug', cause: expect.stringContaining('settings are invalid') },
    },
  ]);
});
