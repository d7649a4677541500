import { describe, expect, it } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import { Placement, partOf, type TimeSeriesStore } from '../../../../gateway/outputs/index.ts';
import {
  encodeRecord,
  type Readable,
  RecordBuffer,
  recordPlace,
  recordPoint,
} from '../../../../gateway/pipeline/buffer/index.ts';
import {
  placedOwners,
  progressBelow,
  RecentLatency,
  Replicator,
} from '../../../../gateway/pipeline/replication/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { MemoryLog } from '../../../support/memory-log.ts';

const RECORDS = 200;
const members = ['s1', 's2', 's3'].map((name) => ({ name, url: 'http://127.0.0.1:1' }));
const placement = new Placement({ members, copies: 2 });

function readingOf(n: number): Extract<Readable, { type: 'reading' }> {
  const reading = { site: 'home', device: `d${n}`, boot: 'b', seq: n, tsMs: 1_800_000_000_000 + n };
  return { type: 'reading', reading: { ...reading, timeQuality: 'sync', metrics: { t: n } } };
}

function storeOf(name: string, state: { isUp: boolean }): { store: TimeSeriesStore; devices: Set<string> } {
  const devices = new Set<string>();
  const ping = async (): Promise<void> => {
    if (!state.isUp) throw new LatticeError('STORE_UNREACHABLE', 'away');
  };
  const store: Pick<TimeSeriesStore, 'name' | 'write' | 'ping'> = {
    name,
    ping,
    async write(points: readonly Point[]) {
      await ping();
      for (const { tags } of points) devices.add(tags['device'] as string);
      return { rejected: [] };
    },
  };
  return { store: store as TimeSeriesStore, devices };
}

describe('records that are placed among stores', () => {
  it('go to their owners and to full replicas, and one offline owner blocks nothing', async () => {
    const away = { isUp: false };
    const up = { isUp: true };
    const stores = [storeOf('s1', up), storeOf('s2', away), storeOf('s3', up), storeOf('copy', up)];
    const log = new RecordBuffer({ log: new MemoryLog(), clock: systemClock });
    const settled = new Set<string>();
    const replicator = new Replicator({
      buffer: log,
      stores: stores.map(({ store }) => store),
      consistency: 'one',
      start: progressBelow(0),
      owners: placedOwners(placement, 3, 4),
      clock: systemClock,
      random: seededRandom(1),
      latency: new RecentLatency(),
      batchBytesMax: 2_000,
      lingerMs: 0,
      backoffMsMin: 5,
      backoffMsMax: 20,
      liveLateMsMax: 60_000,
      backfillRateMin: 100_000,
      backfillRateMax: 100_000,
      backfillLatencyMsMax: 1_000,
      handOffBytesMax: Number.MAX_SAFE_INTEGER,
      onSettled: (batch, index, fate) => {
        if (fate === 'stored') settled.add(batch.reading(index).device);
      },
      keepRejected: async () => {},
      onUnreadable: () => {},
      onStoreState: () => {},
      onMissed: () => {},
    });
    for (let n = 0; n < RECORDS; n++) await log.append(encodeRecord(readingOf(n)));
    replicator.start();
    await eventually(() => expect(settled.size).toBe(RECORDS));
    expect(replicator.isStoreUp).toBe(true);
    away.isUp = true;
    await eventually(() => expect(replicator.status().every(({ behind }) => behind === 0)).toBe(true));
    await replicator.stop();
    for (const [at, { devices }] of stores.entries()) {
      const own = Array.from({ length: RECORDS }, (_, n) => `d${n}`).filter((device) => {
        return at === 3 || placement.isOwner(at, partOf('reading', device));
      });
      expect([...devices].sort()).toEqual(own.sort());
    }
  });

  it('belong where their points do', () => {
    const gap = { boot: 'b', fromSeq: 1, toSeq: 2, cause: 'buffer' } as const;
    const records = [
      readingOf(7),
      { type: 'gap', site: 'home', device: 'd7', atMs: 1, gap },
      {
        type: 'linkgap',
        site: 'home',
        gap: { node: 'broker-1', to: 'broker-2', cause: 'bytes', count: 1, fromMs: 1, toMs: 2 },
      },
    ] as Readable[];
    for (const record of records) {
      const { measurement, tags } = recordPoint(record);
      const place = recordPlace(record);
      expect(partOf(place.measurement, place.device)).toBe(partOf(measurement, tags['device']));
    }
  });
});
