import { afterAll, beforeAll, expect, it } from 'vitest';
import { connectToBroker } from '../../../../cli/clients/mqtt.ts';
import { fullStatus } from '../../../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../../../core/auth/index.ts';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { EDITS } from '../../../../core/operations/edits.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { expectReported, expectTimeStays, timeMaster, watchLiveState } from '../../../support/clock-checks.ts';
import { eventually } from '../../../support/eventually.ts';
import { FakeClock, HOUR_MS, offsetTo1970Ms, YEAR_MS } from '../../../support/fake-clock.ts';
import { startSite } from '../../../support/in-process/index.ts';
import { lattice, TestMesh } from '../../../support/mesh.ts';
import { patiently } from '../../../support/patiently.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { storedPoints, TimedDevices } from '../../../support/timed-devices.ts';

describeWithPeers('a node that boots with a wrong clock, which is then corrected', ['faketime'], () => {
  const devices = new TimedDevices();
  let clock: FakeClock;
  let node: TestMesh;
  beforeAll(async () => {
    clock = new FakeClock();
    node = Object.assign(await TestMesh.prepare(), { command: 'serve', env: clock.env });
  });
  afterAll(async () => {
    await node?.destroy();
    clock?.destroy();
  });

  async function boot(offsetMs: number): Promise<void> {
    await node.interrupt();
    clock.set(offsetMs);
    await node.up();
  }

  /** Waits until the store has some new readings of each device at about the true time plus `offsetMs`. */
  async function storedAt(offsetMs: number, ...names: string[]): Promise<void> {
    const firstId = devices.count;
    const isNew = ({ id, atMs }: { id: number; atMs: number }): boolean =>
      id >= firstId && Math.abs(atMs - offsetMs - Date.now()) < HOUR_MS;
    await eventually(
      async () => {
        const points = (await storedPoints(node)).filter(isNew);
        for (const name of names) expect(points.filter(({ device }) => device === name).length).toBeGreaterThan(3);
      },
      60_000,
      200,
    );
  }

  async function levels(where = ''): Promise<string[]> {
    const [series] = await queryStore(node.endpoints, `SELECT device, level FROM reading ${where}`);
    return (series?.values ?? []).map(([, device, level]) => `${device} ${level}`).sort();
  }

  /** Deletes a value, deletes a device's readings, and renames another device. */
  async function editHistory(): Promise<void> {
    const client = await connectToBroker(node.endpoints, node.broker(0));
    for (const device of ['spiky', 'gone', 'old'])
      for (const level of [1, 85, 2])
        await client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify({ level }), { qos: 1 });
    await client.endAsync();
    await eventually(async () => expect(await levels()).toHaveLength(9));
    await callGateways(node.endpoints, EDITS.delete, { body: { device: ['spiky'], metric: ['level'], above: 80 } });
    await callGateways(node.endpoints, EDITS.delete, { body: { device: ['gone'] } });
    expect(await lattice('device', 'rename', 'old', 'new', '--yes', '--data', node.dataDir)).toMatchObject({ code: 0 });
  }

  const allAtTrueTime = () =>
    patiently(
      async () => {
        devices.assertStored(await storedPoints(node));
        const { closed, delivery, gateways } = await fullStatus(node.dataDir);
        expect(gateways).toMatchObject([{ problems: [], deadLetters: 0 }]);
        expect(delivery).toMatchObject({ counts: { rejected: 0, dropped: 0, queued: 0 }, gaps: [] });
        expect(closed).toBe(true);
      },
      60_000,
      500,
    );

  it('3 hours behind: moves the readings, also those of a shim, out of the earlier history', async () => {
    const offsetMs = -3 * HOUR_MS;
    await boot(offsetMs);
    // Existing history that differs from the readings only in its values, and covers the wrong clock's whole range.
    const fromMs = Date.now() + offsetMs - 10_000;
    const history = Array.from({ length: 400 }, (_, at) => {
      const [device, atMs] = [at % 2 ? 'plain' : 'numbered', fromMs + at * 250];
      return `reading,device=${device},site=home id=${devices.expectAt(device, atMs)},tq="none" ${atMs}`;
    });
    const { store, username, password } = node.endpoints;
    const request = { method: 'POST', headers: { authorization: basicAuthHeader(username, password) } };
    const url = `${store.url}/write?db=${store.db}&precision=ms`;
    await eventually(async () => expect((await fetch(url, { ...request, body: history.join('\n') })).status).toBe(204));

    const stops = await Promise.all([devices.publish(node, node.broker(0)), devices.runShim(node, 'shim')]);
    await storedAt(offsetMs, 'plain', 'numbered', 'shim');
    await editHistory();
    clock.set(0);
    await storedAt(0, 'plain', 'numbered', 'shim');
    await Promise.all(stops.map((stop) => stop()));
    await allAtTrueTime();
    const left = ['new 1', 'new 2', 'new 85', 'spiky 1', 'spiky 2'];
    expect([await levels(), await levels('WHERE time > now() - 1h')]).toEqual([left, left]);
    // Retry, since `status` fails while the gateway is correcting stored timestamps, which can take several passes.
    await patiently(async () => {
      const { code, stdout } = await lattice('status', '--data', node.dataDir);
      expect([code, stdout], stdout).toEqual([0, expect.stringContaining(' 4 readings were deleted on purpose')]);
    });
  });

  it('in 1970, with retention: loses none, although it is killed right after the correction [full]', async () => {
    node.configure({ gateway: { retention: { readingsDays: 30 } } });
    const offsetMs = offsetTo1970Ms();
    await boot(offsetMs);
    await patiently(async () =>
      expect((await lattice('jobs', 'run', 'retention', '--data', node.dataDir)).code).toBe(0),
    );
    const stop = await devices.publish(node, node.broker(0));
    await storedAt(offsetMs, 'plain', 'numbered');
    await expectReported(node, 'which is before this release', ['status', 'doctor']);
    clock.set(0);
    // Retiming starts up to a second after the first correctly timed readings.
    await storedAt(0, 'plain');
    await stop();
    process.kill(node.pid, 'SIGKILL');
    await boot(0);
    await allAtTrueTime();
  });

  it('a year ahead, with retention: keeps the history, and moves the readings of a shim too [full]', async () => {
    await boot(YEAR_MS);
    const stops = await Promise.all([devices.publish(node, node.broker(0)), devices.runShim(node, 'other-shim')]);
    await storedAt(YEAR_MS, 'plain', 'numbered', 'other-shim');
    const live = await watchLiveState(node, 'plain');
    clock.set(0);
    await storedAt(0, 'plain', 'numbered', 'other-shim');
    await live.corrected(devices.count);
    await Promise.all(stops.map((stop) => stop()));
    await live.stopped(devices.lastIdOf('plain'));
    await allAtTrueTime();
    await patiently(async () => expect((await lattice('status', '--data', node.dataDir)).code).toBe(0));
  });
});

it('keeps a time that an operator set over a restart, and shows it', async () => {
  const { node } = await startSite();
  await timeMaster(node);
  const to = new Date(Date.now() + 5 * HOUR_MS).toISOString();
  expect(await lattice('time', 'set', '--to', to, '--yes', '--data', node.dataDir)).toMatchObject({ code: 0 });
  await node.interrupt();
  await node.up();
  await expectTimeStays(node, 5 * HOUR_MS);
  const shown = { code: 0, stdout: expect.stringContaining('An operator set mesh time, 5 h ahead') };
  await eventually(async () => expect(await lattice('status', '--data', node.dataDir)).toMatchObject(shown));
});
