import { expect, it } from 'vitest';
import type { Clock } from '../../../core/base/time/index.ts';
import { createInputRouter, inputsSchema, isAnnounceable } from '../../../core/inputs/index.ts';
import type { Services } from '../../../gateway/wiring/index.ts';
import { awaitBridgeRecords } from '../../../gateway/wiring/shared-names.ts';

/** How long a message waits at a gateway that has read the accounts after `readMs`, and has the record after `recordMs`. */
async function waitedMs(account: string, readMs: number, recordMs: number): Promise<number> {
  let nowMs = 0;
  const setTimer: Clock['setTimer'] = (delayMs, callback) => {
    nowMs += delayMs;
    queueMicrotask(callback);
    return { cancel() {} };
  };
  const directory = { records: { has: () => nowMs >= recordMs } };
  const site = {
    bridges: new Set(),
    authenticator: { directory },
    deps: { clock: { setTimer } },
  } as unknown as Services;
  await awaitBridgeRecords(site, [account, account], () => nowMs < readMs, new AbortController().signal);
  return nowMs;
}

it("holds a bridge's first messages until the gateway has its account record", async () => {
  expect(await waitedMs('$remote/barn', 0, 0)).toBe(0);
  expect(await waitedMs('$remote/barn', 9_000, 0)).toBe(9_000);
  expect(await waitedMs('$remote/barn', 9_000, 10_000)).toBe(10_000);
  expect(await waitedMs('plug', 9_000, 10_000)).toBe(0);
});

it('waits only briefly for a login that has no record', async () => {
  expect(await waitedMs('$remote/$anonymous', 0, Infinity)).toBe(2_000);
});

it("keeps a Bluetooth sensor off its receivers' discovery shards, so that one gateway names it", () => {
  const routeOf = createInputRouter(inputsSchema.parse({}));
  expect(isAnnounceable('home/shed/BTtoMQTT/A4C138AABBCC', routeOf)).toBe(false);
  expect(isAnnounceable('home/shed/LWT', routeOf)).toBe(true);
});
