import { createSocket } from 'node:dgram';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import type { ClockService } from '../../../gateway/clock-sync/index.ts';
import { expectSameTime } from '../../support/clock-reading.ts';
import { eventually } from '../../support/eventually.ts';
import { useFastClock } from '../../support/fast-clock.ts';
import { runningNodes } from '../../support/in-process/threads.ts';
import { ClockSite } from './site-of-clocks.ts';

useFastClock();

const NAMES = ['g1', 'g2', 'g3'];

let site: ClockSite;
beforeEach(async () => {
  site = new ClockSite(NAMES);
  // While `runningNodes` is not empty, the clock service's probe workers run on this thread, so they read the same clock as the test.
  runningNodes.add(site);
  await site.open();
});
afterEach(() => site.close().finally(() => runningNodes.delete(site)));

const services = (): ClockService[] => [...site.clocks.values()].map(({ service }) => service);

async function synchronised(kind: 'relative' | 'absolute' = 'relative'): Promise<void> {
  await eventually(() => {
    for (const service of services()) expect(service.status().kind).toBe(kind);
  });
}

async function measuredBy(path: string): Promise<void> {
  await eventually(() => {
    const { members } = (site.clocks.get('g1') as { service: ClockService }).service.status();
    expect(members.map((member) => member.path)).toEqual([path, path]);
    expect(members.every(({ verdict }) => verdict === 'accepted')).toBe(true);
  });
}

describe('the clocks of a site', () => {
  it('agree over UDP regardless of wall clocks, and continue under a new master', async () => {
    await site.add('g1', { aheadMs: 5 });
    await site.add('g2', { aheadMs: -3_600_000 });
    await site.add('g3', { aheadMs: 3 });
    site.lead('g1');
    await synchronised();
    await measuredBy('udp');
    // The services share one monotonic clock, so they can be compared exactly.
    await eventually(() => expect(site.spreadMs()).toBeLessThan(0.5));
    expectSameTime(
      () => site.clocks.get('g2')?.service.wallMs() ?? Number.NaN,
      () => Date.now() + 4,
      50,
    );
    const before = site.clocks.get('g3')?.service.meshAt(systemClock.monotonicMs()).ms ?? 0;
    await site.remove('g1');
    site.lead('g2');
    await eventually(() => expect(site.clocks.get('g3')?.service.status().master).toBe('g2'));
    expect(site.clocks.get('g3')?.service.status().steps).toBe(1);
    expect(site.clocks.get('g3')?.service.meshAt(systemClock.monotonicMs()).ms).toBeGreaterThan(before);
    await eventually(() => expect(site.spreadMs()).toBeLessThan(0.5));
  });

  it('resume at the right time after a suspend', async () => {
    let sleptMs = 0;
    for (const name of NAMES) await site.add(name, { sleptMs: () => sleptMs });
    site.lead('g1');
    await synchronised();
    sleptMs = 3_600_000;
    const aheadMs = (service: ClockService): number => service.wallMs() - systemClock.wallMs();
    await eventually(() => {
      for (const service of services()) expect(Math.abs(aheadMs(service) - sleptMs)).toBeLessThan(1_000);
    });
  });

  it('agree through the brokers alone', async () => {
    for (const name of NAMES) await site.add(name, { isByMqtt: true, aheadMs: name === 'g3' ? 900_000 : 0 });
    site.lead('g1');
    await synchronised();
    await measuredBy('mqtt');
    await eventually(() => expect(site.spreadMs()).toBeLessThan(5));
    // Messages and probes share a topic, and neither may be counted as a malformed packet of the other kind.
    for (const service of services()) expect(service.status().refused['malformed']).toBe(0);
  });

  it('fall back to gateway connections when UDP is blocked, and report it', async () => {
    for (const name of NAMES) await site.add(name, { time: { probe: { port: 0 } } });
    // Nothing listens on the probe ports that the cluster configuration implies.
    site.lead('g1');
    await synchronised();
    await measuredBy('tcp');
  });

  it('follow an external reference, and serve it to NTP clients', async () => {
    const reference = await site.add('g1', { aheadMs: 5_000, time: { ntp: { port: 0 } } });
    site.lead('g1');
    // The leader waits for a majority, so start the others first.
    await site.add('g2', { aheadMs: 5_000 });
    await site.add('g3', { aheadMs: 5_000 });
    await synchronised();
    const outside = new ClockSite(['o1']);
    await outside.open();
    try {
      const servers = [{ host: '127.0.0.1', port: reference.ntpPort }];
      const time = { reference: { kind: 'ntp', servers, burstSpacingMs: 250 }, uncertaintyMsMax: 1_000 };
      const follower = await outside.add('o1', { time });
      outside.lead('o1');
      await eventually(() => expect(follower.status().kind).toBe('absolute'));
      const atMs = systemClock.monotonicMs();
      const { ms, uncertaintyMs } = follower.meshAt(atMs);
      expect(Math.abs(ms - reference.meshAt(atMs).ms)).toBeLessThanOrEqual(uncertaintyMs);
      expect(follower.set('reference').kind).toBe('absolute');
    } finally {
      await outside.close();
    }
  });

  it('are set manually only at the master', async () => {
    for (const name of NAMES) await site.add(name);
    site.lead('g1');
    await synchronised();
    const [first, second] = services() as [ClockService, ClockService];
    const ms = Date.UTC(2030, 0, 1);
    expect(() => second.set(ms)).toThrow(expect.objectContaining({ code: 'TIME_NOT_MASTER' }));
    expect(() => first.set('reference')).toThrow(expect.objectContaining({ code: 'TIME_NO_REFERENCE' }));
    first.set(ms);
    await eventually(() => {
      for (const service of services()) expect(Math.abs(service.wallMs() - ms)).toBeLessThan(60_000);
    });
  });

  it('keep their frequency on disk, and begin without it when the file is damaged', async () => {
    const lonely = new ClockSite(['g1']);
    await lonely.open();
    try {
      const path = join(lonely.folder, 'clock.json');
      await writeFile(path, '{"version":1,"frequen');
      const service = await lonely.add('g1');
      lonely.lead('g1');
      await eventually(() => expect(service.status().kind).toBe('relative'));
      await lonely.remove('g1');
      expect(JSON.parse(await readFile(path, 'utf8'))).toEqual({
        version: 1,
        frequencyPpm: 0,
        isSettled: false,
        lastMs: expect.closeTo(service.wallMs(), -6),
      });
    } finally {
      await lonely.close();
    }
  });

  it('count garbage on the probe port by reason, report its source, and continue', async () => {
    for (const name of NAMES) await site.add(name);
    site.lead('g1');
    await synchronised();
    const socket = createSocket('udp4');
    try {
      for (let nth = 0; nth < 20; nth++) {
        socket.send(Buffer.alloc(nth * 20, nth), site.ports[0] as number, '127.0.0.1');
      }
      await eventually(() => {
        expect(site.clocks.get('g1')?.service.status().refused['malformed']).toBeGreaterThan(0);
      });
      const { port } = socket.address();
      await eventually(() => {
        const told = site.logged.filter((line) => line.includes('CLOCK_MESSAGE_REFUSED'));
        expect(told.some((line) => line.includes('malformed') && line.includes(`:${port}`))).toBe(true);
      });
      await measuredBy('udp');
    } finally {
      socket.close();
    }
  });
});
