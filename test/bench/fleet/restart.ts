import { eventually } from '../../../cli/clients/eventually.ts';
import { systemClock as clock, delay } from '../../../core/base/time/index.ts';
import type { AlertNotification } from '../../../core/protocol/index.ts';
import { titleOf } from '../../../gateway/features/notifications/channels/title.ts';
import { freePort } from '../../support/free-port.ts';
import { WebhookReceiver } from '../../support/webhook.ts';
import { rounded } from '../figures.ts';
import { Device } from './device.ts';
import type { Target } from './logins.ts';
import type { Site } from './site.ts';

export interface Recovery {
  /** From the start of the new process until the last returning device had a reading acknowledged, or the wait ended. */
  backS: number;
  notBack: number;
  /** Failed attempts since the start of the new process, by reason. */
  failures: Record<string, number>;
  /** The broker's `refused_total`, which includes sockets closed at limits.strangersMax before any login. */
  brokerRefused?: number;
  /** From the start of the new process until the dead device's alarm, or the end of the wait for it. */
  alarmS?: number;
  /** The titles of all notifications, with their summaries. */
  alarms?: { false: string[]; dead: string[]; other: string[] };
}

const REPORT_MS = 10_000;
const DOWN_MS = 5_000;
const BACK_MS_MAX = 300_000;
const CONNECTS_AT_ONCE = 50;
const SILENT_AFTER = '90s';
/** The dead device's alarm follows the five minutes that 10,000 devices get to reconnect. False ones would be due with it. */
const WATCH = { deadMsMax: 420_000, afterMs: 20_000 };

/**
 * Cuts the power of a system under connected devices, which then retry every 1 to 5 s. The first device never returns: its alarm
 * shows that false ones would have been received.
 */
export async function measureRestart(target: Target): Promise<Recovery> {
  const { site, logins } = target;
  const webhook = await WebhookReceiver.start(await freePort());
  const devices = logins.map((_, number) => new Device(target, number));
  const retrying = new Set(devices.slice(1));
  const up = new Set<Device>();
  let failures: Record<string, number> = {};
  let lastUpMs = 0;
  /** Resolves when the first attempt has succeeded or failed. */
  const keepConnected = (device: Device, retryMs: number): Promise<void> =>
    new Promise((resolve) => {
      let reports: NodeJS.Timeout | undefined;
      const onUp = (): void => {
        up.add(device);
        lastUpMs = clock.monotonicMs();
        reports = setInterval(() => device.report(), REPORT_MS);
        resolve();
      };
      const onClose = (failure: string | undefined): void => {
        up.delete(device);
        clearInterval(reports);
        if (failure !== undefined) failures[failure] = (failures[failure] ?? 0) + 1;
        setTimeout(() => retrying.has(device) && keepConnected(device, retryMs), retryMs);
        resolve();
      };
      device.connect({ onUp, onClose });
    });
  const untilUp = (count: number): Promise<void> =>
    eventually(() => {
      if (up.size < count) throw new Error(`${count - up.size} devices are offline: ${JSON.stringify(failures)}`);
    }, BACK_MS_MAX);
  try {
    await site?.command('alert', 'contact', 'add', 'owner', '--webhook', webhook.url);
    await site?.command('site', 'set', '--notify', 'owner');
    // The pattern excludes the probe that waited for the site to start, which is silent from then on.
    const rule = ['--when', 'silent', '--for', SILENT_AFTER, '--device', 'd*', '--contact', 'owner'];
    await site?.command('alert', 'add', 'silent', ...rule);
    await site?.command('alert', 'add', 'frost', '--when', 'temperature < 2', '--device', 'd*', '--contact', 'owner');
    const waiting = devices.entries();
    const connectInTurn = async (): Promise<void> => {
      for (const [number, device] of waiting) await keepConnected(device, 1_000 * (1 + (number % 5)));
    };
    await Promise.all(Array.from({ length: CONNECTS_AT_ONCE }, connectInTurn));
    await untilUp(devices.length);
    await delay(clock, 2 * REPORT_MS);

    let startMs = 0;
    await target.powerCut(async () => {
      await delay(clock, DOWN_MS);
      failures = {};
      startMs = clock.monotonicMs();
    });
    // Devices that stay offline are a result, counted in `notBack`.
    await untilUp(retrying.size).catch(() => {});
    const notBack = retrying.size - up.size;
    const endMs = notBack > 0 ? clock.monotonicMs() : lastUpMs;
    const backS = rounded((endMs - startMs) / 1_000, 1);
    if (site === undefined) return { backS, notBack, failures };
    await eventually(() => {
      if (sortAlarms(webhook.notifications, logins[0]?.username).dead.length === 0) throw new Error('No alarm yet.');
    }, WATCH.deadMsMax).catch(() => {});
    const alarmS = rounded((clock.monotonicMs() - startMs) / 1_000, 0);
    await delay(clock, WATCH.afterMs);
    const alarms = sortAlarms(webhook.notifications, logins[0]?.username);
    return {
      backS,
      notBack,
      failures,
      brokerRefused: await refusedTotal(site),
      alarmS,
      alarms,
    };
  } finally {
    retrying.clear();
    for (const device of devices) device.destroy();
    await webhook.stop();
  }
}

/** Every alarm is false except those about the dead device alone, and the notice that Lattice was off. */
function sortAlarms(notifications: AlertNotification[], dead: string | undefined): NonNullable<Recovery['alarms']> {
  const alarms: Recovery['alarms'] = { false: [], dead: [], other: [] };
  for (const notification of notifications) {
    const { state, device, summary } = notification;
    const title = titleOf({ ...notification, facts: { kind: 'notice' } });
    const isNotice = state !== 'firing' || /^Lattice (was|may have been) off/.test(title);
    alarms[isNotice ? 'other' : device === dead ? 'dead' : 'false'].push(`${title}: ${summary}`);
  }
  return alarms;
}

async function refusedTotal({ endpoints, username, password }: Site): Promise<number> {
  const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}` };
  const page = await (await fetch(`${endpoints.brokers[0]?.http}/metrics`, { headers })).text();
  return Number(/^lattice_broker_refused_total\S* (\d+)/m.exec(page)?.[1]);
}
