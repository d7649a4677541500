import { expect, it, onTestFinished } from 'vitest';
import { storeTargetSchema } from '../../../../core/store-client/index.ts';
import { systemClock as clock, waitAtMost } from '../../../../core/time/index.ts';
import { EditRunner, editedStores } from '../../../../gateway/edits/index.ts';
import type { FencedStore } from '../../../../gateway/outputs/index.ts';
import { PASSWORD, startInfluxd, USERNAME } from '../../../store/servers.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { memoryLog } from '../../edits/memory-log.ts';
import { HOUR, RollupBench } from './rollup-bench.ts';

describeWithPeers('rollups on InfluxDB', ['influxd'], () => {
  it('follow a rename that begins between their query and their write', async () => {
    const server = await startInfluxd();
    const store = storeTargetSchema.parse({
      driver: 'influx',
      url: server.url,
      username: USERNAME,
      password: PASSWORD,
    });
    const bench = new RollupBench(store, () => server.stop());
    const stores = editedStores({ store, copies: [] }, { clock });
    onTestFinished(() => stores[0]?.close().finally(() => bench.stop()));
    const atMs = bench.clock.wallMs() - 2 * HOUR;
    await bench.measure([['old', atMs, { level: 1 }]]);
    const log = memoryLog('home');
    await log.add(
      { kind: 'rename', from: 'old', to: 'new', atMs: Date.now(), firstMs: 0, names: [], summary: '', by: '' },
      'g1',
    );
    const runner = new EditRunner({ site: 'home', log, stores, gateways: () => [], follow: async () => {}, clock });

    let renamed: Promise<void> | undefined;
    const writeFenced: FencedStore['writeFenced'] = async (...args) => {
      renamed ??= runner.round(new AbortController().signal);
      // Gives the rename time to overtake this write.
      await waitAtMost(clock, 2_000, renamed);
      return bench.store.writeFenced(...args);
    };
    const slow = { query: bench.store.query.bind(bench.store), writeFenced };
    await bench.run(1, bench.upkeep({ store: slow, betweenEdits: log.inTurn }).rollupJob('* * * * *'));
    await renamed;
    for (const level of ['1m', '1h'] as const) expect([...(await bench.stored(level)).keys()]).toEqual([`new/${atMs}`]);
  });
});
