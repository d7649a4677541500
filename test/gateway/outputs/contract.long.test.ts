import { systemClock } from '../../../core/base/time/index.ts';
import { createStore, type StoreConfig, storeTargetSchema } from '../../../gateway/outputs/index.ts';
import { type StoreUnderTest, timeSeriesStoreContract } from '../../contract/time-series-store.ts';
import { startGroup } from '../../store/group/stores.ts';
import {
  ask,
  PASSWORD,
  startEmbedded,
  startInfluxd,
  startLocal,
  type TestServer,
  tempFolder,
  USERNAME,
} from '../../store/servers.ts';
import { describeWithPeers } from '../../support/peers.ts';

async function startOneOfThree(): Promise<TestServer> {
  const group = await startGroup(3);
  return { url: group.urls[0] as string, stop: () => group.stop() };
}

async function startInProcess(): Promise<TestServer> {
  const folder = tempFolder();
  const { url, stop } = await startLocal(folder.path);
  return { url, stop: () => stop().then(folder.remove) };
}

function storeOn(
  driver: StoreConfig['driver'],
  start: () => Promise<TestServer>,
  more: Pick<StoreUnderTest, 'needsShardFirst'> = {},
): () => Promise<StoreUnderTest> {
  return async () => {
    const server = await start();
    return {
      config: storeTargetSchema.parse({ driver, url: server.url, username: USERNAME, password: PASSWORD }),
      open: (config) => createStore(config, { clock: systemClock }),
      askExact: async (q, db) => (await ask(server.url, { q, db, epoch: 'ns' })).text,
      stop: () => server.stop(),
      ...more,
    };
  };
}

timeSeriesStoreContract('embedded driver, embedded store', storeOn('embedded', startEmbedded));
timeSeriesStoreContract('embedded driver, store in the same process', storeOn('embedded', startInProcess));
timeSeriesStoreContract('influx driver, embedded store', storeOn('influx', startEmbedded));
timeSeriesStoreContract(
  'embedded driver, one of three stores that share the data',
  storeOn('embedded', startOneOfThree),
);

/*
 * influxd 1.6.7 initializes a new shard's cache on its first write (tsdb/engine/tsm1/cache.go, init). A concurrent write gets 204
 * but reaches only the WAL, so queries miss it until influxd restarts.
 */
const INFLUXD = { needsShardFirst: true };

describeWithPeers('with influxd', ['influxd'], () => {
  timeSeriesStoreContract('embedded driver, influxd', storeOn('embedded', startInfluxd, INFLUXD));
  timeSeriesStoreContract('influx driver, influxd', storeOn('influx', startInfluxd, INFLUXD));
});
