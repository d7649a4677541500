import { afterAll, beforeAll, expect, it } from 'vitest';
import { fullStatus } from '../../cli/offline/status/status.ts';
import { expectReported, expectTimeStays, timeMaster, watchLiveState } from '../support/clock-checks.ts';
import { FakeClock, HOUR_MS, offsetTo1970Ms, YEAR_MS } from '../support/fake-clock.ts';
import { TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { describeWithPeers } from '../support/peers.ts';
import { IS_FULL, sweep } from '../support/tier.ts';
import { storedPoints, TimedDevices } from '../support/timed-devices.ts';

const BEHIND_MS = -3 * HOUR_MS;

const BEHIND = { '3 hours behind': BEHIND_MS };
const BOOTS = sweep<Record<string, number>>(BEHIND, {
  ...BEHIND,
  'in 1970': offsetTo1970Ms(),
  'a year ahead': YEAR_MS,
});

for (const [name, wrongMs] of Object.entries(BOOTS)) {
  describeWithPeers(`three nodes that boot ${name}`, ['faketime'], () => correction(wrongMs));
}

function correction(wrongMs: number): void {
  const devices = new TimedDevices();
  const clocks: FakeClock[] = [];
  const nodes: TestMesh[] = [];
  let first: TestMesh;

  beforeAll(async () => {
    for (let count = 0; count < 3; count++) {
      const clock = new FakeClock(wrongMs);
      const node = Object.assign(await TestMesh.prepare(), { command: 'serve', env: clock.env });
      clocks.push(clock);
      nodes.push(node);
      // Makes the nodes synchronize their clocks every second, instead of less often once the clocks are stable.
      if (count === 0 && !IS_FULL) node.configure({ gateway: { time: { stableBackoff: 1 } } });
      first ??= node;
      await node.up(...(count === 0 ? [] : ['--join', await token()]));
    }
    await patiently(async () => expect((await fullStatus(first.dataDir)).gateways).toHaveLength(3), 120_000, 500);
  });
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.destroy()));
    for (const clock of clocks) clock.destroy();
  });

  const token = async (): Promise<string> => (await first.json('token create')).token;

  /** Waits until a new reading through each broker is stored at about the true time plus `offsetMs`. */
  async function storedAt(offsetMs: number): Promise<void> {
    const firstId = devices.count;
    await patiently(
      async () => {
        const points = (await storedPoints(first)).filter(
          ({ id, atMs }) => id >= firstId && Math.abs(atMs - offsetMs - Date.now()) < HOUR_MS,
        );
        expect(points.map(({ device }) => device)).toEqual(expect.arrayContaining(['plain-0', 'plain-1', 'plain-2']));
      },
      120_000,
      250,
    );
  }

  it('move the readings of every broker in every store once the clocks are corrected', async () => {
    const brokerOf = ({ endpoints, pid }: TestMesh) => endpoints.brokers.find((broker) => broker.pid === pid)!;
    const stops = await Promise.all(nodes.map((node, at) => devices.publish(node, brokerOf(node), `-${at}`)));
    await storedAt(wrongMs);
    const live = await watchLiveState(first, 'plain-1');

    // Correcting only the leader's clock must not change mesh time. Skipped for 1970, where the other clocks have no vote.
    if (wrongMs === BEHIND_MS) {
      const { id: leader } = await timeMaster(first);
      clocks[Number(leader.replace('gateway-', '')) - 1]!.set(0);
      await expectReported(first, `Mesh time is 3 h behind ${leader}'s system clock`, ['status']);
      await expectTimeStays(first, BEHIND_MS);
    }

    for (const clock of clocks) clock.set(0);
    await storedAt(0);
    await live.corrected(devices.count);
    await Promise.all(stops.map((stop) => stop()));
    await live.stopped(devices.lastIdOf('plain-1'));
    const inEveryStore = async (): Promise<void> => {
      for (const node of nodes) devices.assertStored(await storedPoints(node, { isOwn: true }));
      const { closed, delivery, gateways, storePoints } = await fullStatus(first.dataDir);
      expect(gateways).toMatchObject(nodes.map(() => ({ problems: [], deadLetters: 0 })));
      expect(delivery).toMatchObject({ counts: { stored: devices.count, rejected: 0, dropped: 0 }, gaps: [] });
      expect({ closed, storePoints }).toEqual({ closed: true, storePoints: devices.count });
    };
    await patiently(inEveryStore, 120_000, 500);
    await patiently(() => first.cli('jobs run repair'), 60_000, 500);
    await patiently(inEveryStore, 60_000, 500);
  });
}
