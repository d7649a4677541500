import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { fullStatus } from '../../../../cli/offline/status/status.ts';
import { DAY_MS, HOUR_MS } from '../../../../core/base/time/index.ts';
import { scratchFolder } from '../../../core/base/wal/support.ts';
import { startSite } from '../../../support/in-process/index.ts';

const POLL = { timeout: 60_000, interval: 100 };

it('tells expired readings from lost ones', async () => {
  const { node, clock } = await startSite();
  let seq = 0;
  const publish = (ageMs: number) =>
    node.cli(
      'pub mesh/v1/home/pump/state',
      JSON.stringify({ flow: 1, boot: 'a', seq: ++seq, ts: Math.round(clock.wallMs() - ageMs) }),
    );
  const status = async () => {
    await clock.advance(2_000);
    const { storePoints, storeExpired, storeLacks, storeLetsGo } = await fullStatus(node.dataDir);
    return { kept: storePoints, expired: storeExpired?.points, storeLacks, storeLetsGo };
  };
  const settles = (kept: number, expired: number, storeLacks = 0) =>
    expect.poll(status, POLL).toEqual({ kept, expired, storeLacks });

  for (const hours of [100, 50, 20, 1]) await publish(hours * HOUR_MS);
  await node.cli('site set --retention 1d --yes');
  await settles(2, 2);
  // This one has expired when it arrives, and the one of 20 hours ago expires meanwhile.
  await publish(3 * DAY_MS);
  await clock.advance(6 * HOUR_MS, { stepMs: HOUR_MS / 2 });
  await settles(1, 4);

  // The store is replaced with a copy that lacks two readings.
  const [store, copy] = [join(node.dataDir, 'store'), await scratchFolder()];
  await node.interrupt();
  cpSync(store, copy, { recursive: true });
  await node.up();
  for (const ageMs of [2_000, 1_000]) await publish(ageMs);
  await settles(3, 4);
  await clock.advance(120_000, { stepMs: 5_000 });
  await node.interrupt();
  rmSync(store, { recursive: true });
  cpSync(copy, store, { recursive: true });
  await node.up();
  await settles(1, 4, 2);
  await expect(node.cli('status')).rejects.toThrow('is missing 2 readings');

  // The loss stays known when readings expire while the site is off.
  await node.interrupt();
  await clock.advance(2 * DAY_MS, { stepMs: DAY_MS });
  await node.up();
  await expect.poll(status, POLL).toMatchObject({ storeLacks: 2, storeLetsGo: undefined });
});
