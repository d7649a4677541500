import { expect, it, vi } from 'vitest';
import { HubClock } from '../../../../core/hub/state-clock.ts';
import { GATEWAY } from '../../../../core/operations/gateway.ts';
import { VirtualClock } from '../../../../core/time/index.ts';
import { hub as feature } from '../../../../gateway/features/hub/feature.ts';
import { eventually } from '../../../support/eventually.ts';
import { startHub, startSite } from '../../../support/hub.ts';
import { ABOUT, TestHub } from './directory-fixture.ts';

const HOUR_MS = 3_600_000;

it('reports a wrong clock at both ends, until it is corrected', async () => {
  const hub = await startHub();
  const shop = await startSite(hub, 'shop');
  const wallMs = vi.spyOn(shop.site.clock, 'wallMs');
  for (const [hours, text] of [[-3, '3 h behind'], [2, '2 h ahead of'], [0]] as const) {
    wallMs.mockImplementation(() => Date.now() + hours * HOUR_MS);
    await eventually(async () => {
      const own = (await shop.call(GATEWAY.status)).problems?.map(({ reason }) => reason) ?? [];
      for (const problems of [
        own,
        hub.site.features.get(feature)!.current!.sites!.directory.contentsOf('shop').problems,
      ])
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

it("estimates a 0.4.0 site's clock from its live readings, but not from a backlog", () => {
  const hub = new TestHub();
  hub.clock.setWallMs(1.8e12);
  hub.report('shop', { about: { ...ABOUT, heartbeatMs: 240_000 } });
  const headline = (aheadMs: (minute: number) => number, tq = 'none') => {
    for (let minute = 0; minute < 6; minute++) {
      hub.clock.advance(60_000);
      hub.nodes.apply('shop', 'a', { set: [] });
      const timeNs = BigInt(hub.clock.wallMs() + aheadMs(minute)) * 1_000_000n;
      hub.nodes.noteLive('shop', 'a', [{ measurement: 'reading', tags: {}, fields: { tq }, timeNs }]);
    }
    return hub.describe('shop').site.headline;
  };
  expect(headline((minute) => (minute - 9) * HOUR_MS)).toBeUndefined();
  expect(headline((minute) => -HOUR_MS - minute * 60_000)).toBeUndefined();
  expect(headline(() => -HOUR_MS, 'est')).toBeUndefined();
  expect(headline(() => -3 * HOUR_MS)).toContain('3 h behind');
  expect(headline(() => 2 * HOUR_MS)).toContain('2 h ahead');
  expect(headline(() => -300_000)).toBeUndefined();
});
