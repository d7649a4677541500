import { describe, expect, it } from 'vitest';
import { type BrokerRecord, decodeRecord, encodeRecord } from '../../../broker/persistence/state/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { type DurableLog, type LogOptions, openLog } from '../../../core/base/wal/index.ts';
import { eventually } from '../../support/eventually.ts';
import { connect, OPERATOR, startBroker } from '../support/harness.ts';

const TOPIC = 'mesh/v1/home/d1/state';
const KEPT = { clientId: 'kept', clean: false } as const;
const SYNC_MS = 300;

/** A journal that takes 300 ms to sync a session's end record, and calls `onEnding` when that starts. */
function slowToEnd(onEnding: () => void) {
  return async (options: LogOptions): Promise<DurableLog> => {
    const log = await openLog(options, { clock: systemClock });
    const append = log.append.bind(log);
    log.append = async (record) => {
      const position = await append(record);
      if (decodeRecord(record)?.kind !== 'end') return position;
      onEnding();
      await new Promise((resolve) => setTimeout(resolve, SYNC_MS));
      return position;
    };
    return log;
  };
}

describe('a persistent session that is being ended', () => {
  it('is not given to its client, which returns from another broker just then', async () => {
    const ending = Promise.withResolvers<void>();
    const b2 = await startBroker({
      id: 'b2',
      links: { listen: { port: 0 }, peers: [{ id: 'b1', host: '127.0.0.1', port: 1 }] },
    });
    const peers = [{ id: 'b2', host: '127.0.0.1', port: b2.broker.addresses.linkPort }];
    const b1 = await startBroker({ id: 'b1', links: { peers } }, { openJournal: slowToEnd(ending.resolve) });
    await eventually(() => expect(b1.broker.reachable()).toEqual(['b2']));
    const first = await connect(b1.port, KEPT);
    await first.mqtt.subscribeAsync(TOPIC, { qos: 1 });
    const away = await connect(b2.port, KEPT);
    // The session has moved to b2, and b1 is deleting its copy.
    await ending.promise;
    await away.mqtt.endAsync(true);
    const publisher = await connect(b2.port);
    await publisher.mqtt.publishAsync(TOPIC, 'while it was away', { qos: 1 });
    const back = await connect(b1.port, KEPT);
    expect(back.sessionPresent).toBe(true);
    await eventually(() => expect(back.payloads()).toEqual(['while it was away']));
    await publisher.mqtt.publishAsync(TOPIC, 'now', { qos: 1 });
    await eventually(() => expect(back.payloads()).toEqual(['while it was away', 'now']));
  });
});

describe('a persistent session that has moved', () => {
  it('is no longer in transit once its client is back, though the broker died before the move was confirmed', async () => {
    const b2 = await startBroker({
      id: 'b2',
      links: { listen: { port: 0 }, peers: [{ id: 'b1', host: '127.0.0.1', port: 1 }] },
    });
    const over = Promise.withResolvers<string>();
    const openJournal = async (options: LogOptions): Promise<DurableLog> => {
      const log = await openLog(options, { clock: systemClock });
      const nothing = { subscriptions: [], incoming: [], inflight: [], known: [] };
      const found: BrokerRecord[] = [
        { kind: 'session', clientId: KEPT.clientId, username: OPERATOR.username },
        { kind: 'moveBegin', clientId: KEPT.clientId, from: 'b2', ...nothing },
      ];
      for (const record of found) await log.append(encodeRecord(record));
      const append = log.append.bind(log);
      log.append = (bytes) => {
        const record = decodeRecord(bytes);
        if (record?.kind === 'moveEnd') over.resolve(record.from);
        return append(bytes);
      };
      return log;
    };
    const peers = [{ id: 'b2', host: '127.0.0.1', port: b2.broker.addresses.linkPort }];
    const b1 = await startBroker({ id: 'b1', links: { peers } }, { openJournal });
    await eventually(() => expect(b1.broker.reachable()).toEqual(['b2']));
    await connect(b1.port, KEPT);
    expect(await over.promise).toBe('b2');
  });
});
