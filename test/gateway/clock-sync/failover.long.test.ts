import { afterAll, beforeAll, expect } from 'vitest';
import { repeat, systemClock } from '../../../core/base/time/index.ts';
import type { Sample } from '../../bench/clock/member-spec.ts';
import { Sampler } from '../../bench/clock/sampler.ts';
import { eventually } from '../../support/eventually.ts';
import { useFastClock } from '../../support/fast-clock.ts';
import { runningNodes } from '../../support/in-process/threads.ts';
import { MEMBERS, type Member, testFailover } from './failover.ts';
import { ClockSite } from './site-of-clocks.ts';

useFastClock();

const site = new ClockSite(MEMBERS.map(({ name }) => name));
const members = new Map<string, Member>();

beforeAll(async () => {
  // While `runningNodes` is not empty, the clock service's probe workers run on this thread, so they read the same clock as the test.
  runningNodes.add(site);
  await site.open();
  for (const { name, wallAheadMs } of MEMBERS) {
    const service = await site.add(name, { aheadMs: wallAheadMs });
    const sampler = new Sampler((atMs) => service.meshAt(atMs), systemClock.monotonicMs());
    const samples: Sample[] = [];
    repeat(systemClock, 10, () => {
      sampler.look(systemClock.monotonicMs());
      samples.push(...sampler.take());
    });
    // A clock service sends nothing when it stops, so its peers see a crash.
    members.set(name, { name, samples, faults: sampler.faults, kill: () => site.remove(name) });
  }
  site.lead('gw-1');
  for (const { samples } of members.values()) await eventually(() => expect(samples).not.toEqual([]));
});
afterAll(() => site.close().finally(() => runningNodes.delete(site)));

testFailover({ member: (name) => members.get(name)!, lead: (name) => site.lead(name) });
