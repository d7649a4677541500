import { describe, expect, it, onTestFinished } from 'vitest';
import { ClockEras } from '../../../broker/clock-eras/index.ts';
import { chronySyncMs } from '../../../core/base/process/ntp-status.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { type StepCause, StepLog, type TimeDoubt, VirtualClock } from '../../../core/base/time/index.ts';
import type { ClockEra } from '../../../core/protocol/index.ts';

const HOUR_MS = 3_600_000;

function startBroker(run: string, disk: { eras: readonly ClockEra[]; position?: number } = { eras: [] }) {
  const clock = new VirtualClock(1_800_000_000_000);
  const system: { ntpSyncMs?: number; doubt?: TimeDoubt } = {};
  const trust = new StepLog(
    () => clock.monotonicMs(),
    () => system.doubt,
  );
  const eras = new ClockEras({
    run,
    clock,
    trust,
    uptimeMs: 0,
    nextPosition: () => disk.position ?? 0,
    lastNtpSyncMs: async () => system.ntpSyncMs,
    file: { read: () => [...disk.eras], write: async (written) => void Object.assign(disk, { eras: written }) },
  });
  onTestFinished(() => eras.stop());
  const step = (byMs: number, cause: StepCause = 'correction'): void => {
    clock.setWallMs(clock.wallMs() + byMs);
    trust.record({ byMs, toMs: clock.wallMs(), cause });
  };
  const told = async (): Promise<ClockEra[] | undefined> => {
    const state = await eras.addTo({ type: 'state', epoch: 'e', site: 'home', shards: [] });
    return state.type === 'state' ? state.eras : undefined;
  };
  const checkNtp = async (): Promise<void> => {
    clock.advance(10_000);
    await new Promise(setImmediate);
  };
  /** The receive time and journal position of a new message. */
  const receive = (): [number, number] => {
    disk.position = (disk.position ?? 0) + 1;
    return [clock.wallMs(), disk.position - 1];
  };
  return { receive, clock, system, eras, disk, step, told, checkNtp };
}

describe('the eras of a clock', () => {
  it('add up the later steps of a run', async () => {
    const { step, told, eras } = startBroker('a');
    step(HOUR_MS);
    step(-3 * HOUR_MS);
    expect(eras.tag).toBe(3);
    expect((await told())?.map(({ offsetsMs }) => offsetsMs)).toEqual([[HOUR_MS, -2 * HOUR_MS], [-3 * HOUR_MS], []]);
  });

  it.each([[HOUR_MS], [-HOUR_MS], [HOUR_MS, -3 * HOUR_MS], [-HOUR_MS, 5 * HOUR_MS]])(
    'keep the age of an earlier time across steps of %j',
    (...steps) => {
      const { clock, step, eras } = startBroker('a');
      const times = steps.map((byMs) => {
        const wallMs = clock.wallMs();
        clock.advance(1_000);
        step(byMs);
        return wallMs;
      });
      const ages = [...times, clock.wallMs()].map((wallMs) => clock.wallMs() - eras.afterSteps(wallMs));
      expect(ages).toEqual([...steps.map((_, at) => (steps.length - at) * 1_000), 0]);
    },
  );

  it.each([1, 2, 3, 4, 5])('keep the age of every message, also where times occur twice (seed %i)', (seed) => {
    const random = seededRandom(seed);
    const { clock, step, eras, receive } = startBroker('a');
    const messages = Array.from({ length: 60 }, (_, at) => {
      if (at % 5 === 4) step((random.below(2) ? 1 : -1) * (6_000 + random.below(300_000)));
      const message = { receipt: receive(), sinceMs: clock.monotonicMs() };
      clock.advance(random.below(3) * 30_000);
      return message;
    });
    for (const { receipt, sinceMs } of messages)
      expect(clock.wallMs() - eras.afterSteps(...receipt)).toBe(clock.monotonicMs() - sinceMs);
  });

  it('give the confirmed time of a message from before a restart, until NTP confirms the clock again', async () => {
    const first = startBroker('a');
    const unconfirmed = first.receive();
    await first.told();
    const before = startBroker('b', first.disk);
    const receipt = before.receive();
    before.step(HOUR_MS);
    before.system.ntpSyncMs = before.clock.wallMs();
    await before.checkNtp();
    expect(before.eras.confirmedMs(...receipt)).toBeUndefined();
    await before.told();
    const { eras, receive, system, clock, checkNtp } = startBroker('c', before.disk);
    const times = [unconfirmed, receipt, receive()].map((each) => eras.confirmedMs(...each));
    expect(times).toEqual([undefined, receipt[0] + HOUR_MS, undefined]);
    system.ntpSyncMs = clock.wallMs();
    await checkNtp();
    expect(eras.confirmedMs(...receipt)).toBeUndefined();
    const restarted = startBroker('d', before.disk);
    await restarted.eras.start();
    expect(restarted.eras.confirmedMs(...receipt)).toBe(receipt[0] + HOUR_MS);
    restarted.system.ntpSyncMs = restarted.clock.wallMs();
    await restarted.eras.start();
    expect(restarted.eras.confirmedMs(...receipt)).toBeUndefined();
  });

  it('leave a time from before a restart alone when the next run sets its clock', () => {
    const fromMs = 1_800_000_000_000 - HOUR_MS;
    const earlier = { run: 'a', tag: 1, fromMs, earliestMs: fromMs, offsetsMs: [], isOpen: false };
    const { step, eras } = startBroker('b', { eras: [earlier] });
    step(HOUR_MS);
    expect(eras.afterSteps(fromMs + 5)).toBe(fromMs + 5);
  });

  it('ignore a suspend and a small step', async () => {
    const { step, told } = startBroker('a');
    step(HOUR_MS, 'suspend');
    step(900, 'first');
    expect(await told()).toMatchObject([{ offsetsMs: [], isOpen: true }]);
  });

  it('keep their offsets across a restart, and take none from the next run', async () => {
    const before = startBroker('a');
    before.step(HOUR_MS);
    await before.told();
    const { step, told } = startBroker('b', before.disk);
    step(HOUR_MS);
    expect(await told()).toMatchObject([
      { run: 'a', tag: 1, offsetsMs: [HOUR_MS], isOpen: false },
      { run: 'a', tag: 2, offsetsMs: [], isOpen: false },
      { run: 'b', tag: 3, offsetsMs: [HOUR_MS], isOpen: true },
      { run: 'b', tag: 4 },
    ]);
  });

  it('are not moved by a step after NTP has confirmed the clock', async () => {
    const { clock, system, step, told, checkNtp } = startBroker('a');
    system.ntpSyncMs = clock.wallMs();
    await checkNtp();
    step(HOUR_MS);
    expect(await told()).toMatchObject([{ offsetsMs: [], isOpen: false }, { isOpen: true }]);
  });

  it.each<[string, number, TimeDoubt?]>([
    ['mesh time has yet to follow it', 0, 'disagrees'],
    ['it confirmed a later time', 3 * HOUR_MS],
    ['it confirmed a much earlier time', -3 * HOUR_MS],
  ])('stay open although NTP has synchronized, if %s', async (_name, aheadMs, doubt) => {
    const { clock, system, told, checkNtp } = startBroker('a');
    Object.assign(system, { ntpSyncMs: clock.wallMs() + aheadMs, doubt });
    await checkNtp();
    expect(await told()).toMatchObject([{ isOpen: true }]);
  });
});

it('reads when chrony last synchronized, unless it is still correcting or serves its own clock', () => {
  const tracking = (id: string, correctionS: number, leap = 'Normal'): string =>
    `${id},192.0.2.1,3,1800000000.5,${correctionS},0,0,1.5,0,0.1,0.01,0.001,64.2,${leap}\n`;
  expect(chronySyncMs(tracking('C0000201', 0.0001))).toBe(1_800_000_000_500);
  for (const text of [tracking('C0000201', -900), tracking('7F7F0101', 0), tracking('0', 0, 'Not synchronised'), ''])
    expect(chronySyncMs(text)).toBeUndefined();
});
