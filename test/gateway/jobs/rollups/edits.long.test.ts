import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { awaitEdits } from '../../../../cli/clients/store-edits.ts';
import { migrationTarget } from '../../../../cli/offline/store/migration-target.ts';
import { systemClock as clock, waitAtMost } from '../../../../core/base/time/index.ts';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { type StoreConfig, storeTargetSchema } from '../../../../core/clients/store-client/index.ts';
import { EDITS } from '../../../../core/operations/edits.ts';
import { EditRunner, editedStores } from '../../../../gateway/edits/index.ts';
import { addTouched } from '../../../../gateway/jobs/rollups/book.ts';
import { TouchedMinutes } from '../../../../gateway/jobs/rollups/index.ts';
import { EmbeddedStoreClient } from '../../../../gateway/outputs/index.ts';
import { upWithEnv } from '../../../integration/engines/site.ts';
import { PASSWORD, startInfluxd, USERNAME } from '../../../store/servers.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { memoryLog } from '../../edits/memory-log.ts';
import { HOUR, MINUTE, RollupBench } from './rollup-bench.ts';

/** The longest that the test delays a rollup write: enough for a concurrent rename to finish first, unless it waits for the write. */
const OVERTAKE_MS = 4_000;
const { writeTo } = EmbeddedStoreClient.prototype;

/** Holds the next write of minute rollups until `during` has ended. */
function holdRollups(during: () => Promise<unknown>): void {
  const spy = vi.spyOn(EmbeddedStoreClient.prototype, 'writeTo');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: EmbeddedStoreClient, points, options) {
    if (options.policy === '1m') {
      spy.mockRestore();
      await during();
    }
    return writeTo.call(this, points, options);
  });
}

describeWithPeers('rollups on InfluxDB', ['influxd'], () => {
  let store: StoreConfig;
  let bench: RollupBench;
  let atMs: number;

  beforeEach(async () => {
    const server = await startInfluxd();
    store = storeTargetSchema.parse({ driver: 'influx', url: server.url, username: USERNAME, password: PASSWORD });
    bench = new RollupBench(store, () => server.stop());
    atMs = bench.clock.wallMs() - 2 * HOUR;
    await bench.measure([['old', atMs, { level: 1 }]]);
  });
  afterEach(() => bench.stop());

  async function expectOnly(...devices: string[]): Promise<void> {
    for (const level of ['1m', '1h'] as const)
      expect([...(await bench.stored(level)).keys()]).toEqual(devices.map((device) => `${device}/${atMs}`));
  }

  it("follow a rename during the leader's job, and a deletion during a migration", async () => {
    const node = await TestNode.prepare();
    const target = migrationTarget(store, () => awaitEdits(node.endpoints));
    onTestFinished(() => target.close().finally(() => node.destroy()));
    node.configure({ gateway: { jobs: { rollups: '0 0 1 1 *' } } });
    await upWithEnv(node, { LATTICE_STORE_USERNAME: USERNAME, LATTICE_STORE_PASSWORD: PASSWORD }, '--store', store.url);
    let renamed: Promise<unknown> | undefined;
    holdRollups(() => {
      renamed = node.cli('device rename old new --yes');
      return waitAtMost(clock, OVERTAKE_MS, renamed);
    });
    await eventually(() => node.cli('jobs run rollups'));
    await renamed;
    await expectOnly('new');

    await callGateways(node.endpoints, EDITS.delete, { body: { device: ['new'] } });
    holdRollups(() => awaitEdits(node.endpoints));
    await target.rollUp(atMs, atMs + HOUR);
    await expectOnly();
  });

  it('are recomputed where a merge or a deletion changes part of a bucket', async () => {
    const stores = editedStores({ store, copies: [] }, { clock });
    onTestFinished(() => stores[0]?.close());
    const [log, touched] = [memoryLog('home'), new TouchedMinutes()];
    const onStaleRollups = async (timesMs: number[]) => {
      for (const timeMs of timesMs) touched.note(timeMs);
    };
    const runner = new EditRunner({
      site: 'home',
      log,
      stores,
      gateways: () => [],
      follow: async () => {},
      onStaleRollups,
      clock,
    });
    async function sumsAfter(edit: Parameters<typeof log.add>[0]) {
      await log.add(edit, 'g1');
      await runner.round(new AbortController().signal);
      await addTouched(bench.coordinator, 'g1', touched.takeEnded(Date.now()), {});
      await bench.run(1);
      const levels = [await bench.stored('1m'), await bench.stored('1h')];
      return levels.map((rollups) => [...rollups.values()].map((fields) => fields['level_sum']));
    }
    await bench.measure([
      ['new', atMs + 1_000, { level: 2 }],
      ['old', atMs - 30 * MINUTE, { level: 4 }],
      ['new', atMs - 20 * MINUTE, { level: 8 }],
    ]);
    await bench.run(1);
    const common = { atMs: Date.now(), summary: '' };
    const move = { ...common, from: 'old', to: 'new', firstMs: 0, names: [], by: '' };
    expect(await sumsAfter({ kind: 'merge', ...move })).toEqual([
      [4, 8, 3],
      [12, 3],
    ]);
    const deletion = { ...common, devices: ['new'], fromMs: atMs - 25 * MINUTE, toMs: atMs + 500 };
    expect(await sumsAfter({ kind: 'delete', ...deletion })).toEqual([
      [4, 2],
      [4, 2],
    ]);
    const rest = { ...deletion, fromMs: atMs + 700, toMs: atMs + 2_000 };
    expect(await sumsAfter({ kind: 'delete', ...rest })).toEqual([[4], [4]]);
  });

  it('follow a rename that a new leader applied while the old one was frozen before its write', async () => {
    const stores = editedStores({ store, copies: [] }, { clock });
    onTestFinished(() => stores[0]?.close());
    const log = memoryLog('home');
    const id = await log.add(
      { kind: 'rename', from: 'old', to: 'new', atMs: Date.now(), firstMs: 0, names: [], summary: '', by: '' },
      'g2',
    );
    const gateways = () => [{ name: 'g1', isUp: false }];
    const runner = new EditRunner({ site: 'home', log, stores, gateways, follow: async () => {}, clock });
    const round = () => runner.round(new AbortController().signal);
    holdRollups(round);
    await bench.run(1);
    await expectOnly('old');
    log.setReport('g1', { [id]: [] });
    await round();
    await expectOnly('new');
  });
});
