import { expect, it, onTestFinished } from 'vitest';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
import { EventArchive } from '../../../../gateway/features/alerts/past/archive.ts';
import { createStore, storeTargetSchema } from '../../../../gateway/outputs/index.ts';
import { PASSWORD, startEmbedded, startInfluxd, type TestServer, USERNAME } from '../../../store/servers.ts';
import { describeWithPeers } from '../../../support/peers.ts';

const START_MS = Date.UTC(2026, 0);

async function check(driver: string, server: TestServer): Promise<void> {
  const target = storeTargetSchema.parse({ driver, url: server.url, username: USERNAME, password: PASSWORD });
  const store = createStore(target, { clock });
  onTestFinished(() => store.close().then(() => server.stop()));
  await store.ensureDatabase();
  const archive = new EventArchive({
    config: { site: 'home', store: target, jobs: {}, retention: {} },
    store,
    clock,
  } as never);
  const tags = (at: number) => ({ site: 'home', rule: 'warm', device: `room-${at % 7}`, state: 'firing' });
  await store.write(
    Array.from({ length: 5_100 }, (_, at) => ({
      measurement: 'alert',
      tags: tags(at),
      fields: { active: 1 },
      timeNs: BigInt(START_MS + at) * 1_000_000n,
    })),
  );
  const [atMs, nowMs] = [START_MS + 10_000, START_MS + 20_000];
  const notification = {
    rule: 'warm',
    state: 'firing',
    devices: ['room'],
    count: 1,
    atMs,
    sinceMs: atMs,
    ack: { comment: '"Tür" \\' },
  };
  const mirror = {
    records: new Map(),
    head: { sequence: 6_000 },
    events: new Map([['', { sequence: 6_000, queuedMs: atMs, notification }]]),
  };
  const save = () => archive.save(mirror as never, nowMs, new AbortController().signal);
  const read = () => archive.read({ fromMs: START_MS, toMs: nowMs }, nowMs, (all) => all);
  await expect(save()).rejects.toThrow();
  expect(await read()).toEqual({ events: [], complete: [] });

  await store.query('CREATE RETENTION POLICY "1h" ON lattice DURATION INF REPLICATION 1');
  await save();
  await save();
  const { events, complete } = await read();
  expect([events.length, events.at(-1)?.notification, complete]).toEqual([5_101, notification, [[atMs, nowMs]]]);
}

it('archives each event once, as soon as the hour policy exists', async () => check('embedded', await startEmbedded()));
describeWithPeers('InfluxDB', ['influxd'], () => {
  it('does the same', async () => check('influx', await startInfluxd()));
});
