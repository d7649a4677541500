import { expect, it } from 'vitest';
import { createRollbackWitness } from '../../../broker/wiring/rollback-witness.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { newFolder } from '../support/store.ts';

/** Starts a rollback witness as a starting broker would, with a fake journal that ends at `nextPosition`. */
async function run(dataDir: string, nextPosition: number) {
  const log = { nextPosition };
  const port = { rolledBackUntil: 0, unlinkedFrom: nextPosition };
  const handlers = new Map<string, (peer: string, body: Buffer) => void>();
  const copyEnds: number[] = [];
  let reported: string[] = [];
  const cluster = {
    onReachableChanged() {},
    onDatagram: handlers.set.bind(handlers),
    send(_to: string, _kind: string, body: Buffer) {
      reported = JSON.parse(String(body)).runs;
    },
  };
  const context = { config: { dataDir }, clock: systemClock, store: { log, after: (then: () => void) => then() } };
  const witness = createRollbackWitness(context as never, port as never, cluster as never, (_, end) => {
    port.rolledBackUntil = end;
    copyEnds.push(end);
  });
  await witness.start?.();
  const link = (runs: string[], settled: number): string[] => {
    handlers.get('witnessed')?.('b', Buffer.from(JSON.stringify({ runs, settled })));
    return reported;
  };
  return { log, copyEnds, link, stop: () => witness.stop?.() };
}

it('detects a snapshot with memory once, however late another peer reports it', async () => {
  const folder = await newFolder();
  const first = await run(folder, 0);
  const runs = first.link([], 0);
  first.log.nextPosition = 10;
  first.link(runs, 10);
  expect(first.copyEnds).toEqual([]);
  first.link(runs, 500);
  first.log.nextPosition = 20;
  first.link(runs, 500);
  expect(first.copyEnds).toEqual([10]);
  await first.stop();

  const second = await run(folder, 30);
  second.link(runs, 500);
  expect(second.copyEnds).toEqual([]);
});

it('ignores a report about another journal of the same name', async () => {
  const upgraded = await run(await newFolder(), 40);
  upgraded.link(['another'], 500);
  expect(upgraded.copyEnds).toEqual([]);
});
