import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { GATEWAY } from '../../../../core/operations/gateway.ts';
import { HubClock } from '../../../../gateway/features/uplink/state/state-clock.ts';
import { eventually } from '../../../support/eventually.ts';
import { startHub, startSite } from '../../../support/hub.ts';

const HOUR_MS = 3_600_000;

it('reports a wrong clock at both ends, until it is corrected', async () => {
  const hub = await startHub();
  const shop = await startSite(hub, 'shop');
  const wallMs = vi.spyOn(shop.site.clock, 'wallMs');
  for (const [hours, text] of [[-3, '3 h behind'], [2, '2 h ahead of'], [0]] as const) {
    wallMs.mockImplementation(() => Date.now() + hours * HOUR_MS);
    await eventually(async () => {
      const own = (await shop.call(GATEWAY.status)).problems?.map(({ reason }) => reason) ?? [];
      for (const problems of [own, hub.features.get('hub')!.current!.sites!.directory.contentsOf('shop').problems])
        expect(problems.filter((each) => each.includes("site's clock"))).toEqual(
          text ? [`The site's clock is ${text} the hub's.`] : [],
        );
    });
  }
});

it.each([0, 300_000])('takes no slow request for a wrong clock (%i ms up)', (upMs) => {
  const clock = new VirtualClock();
  const [check, hubMs, askedMs] = [new HubClock(clock), clock.wallMs() + upMs, clock.monotonicMs()];
  clock.advance(300_000);
  check.note(hubMs, askedMs);
  expect(check.problem).toBeUndefined();
});
