import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { ClockSite } from '../../../bench/clock/site.ts';
import { MEMBERS, testFailover } from '../failover.ts';

let folder: string;
let site: ClockSite;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-clock-failover-'));
  site = await ClockSite.start({ folder, path: 'udp', members: MEMBERS });
  site.lead('gw-1');
  await site.synchronised();
});
afterAll(async () => {
  await site?.stop();
  await rm(folder, { recursive: true, force: true, maxRetries: 5 });
});

testFailover({ member: (name) => site.member(name), lead: (name) => site.lead(name) });
