import { expect, it } from 'vitest';
import { type Item, Packer } from '../../../../core/device/uplink/packs.ts';
import { parseSenml } from '../../../support/senml.ts';

const NOW_MS = 1_800_000_000_000;

it('sends new readings singly and the backlog in batches, each once', () => {
  const items: Item[] = [];
  const packer = new Packer({ site: 'home', device: 'pi' }, (item) => items.push(item));
  const reading = (seq: number, ageMs: number | undefined, boot = 'b') => {
    const ts = ageMs === undefined ? {} : { ts: NOW_MS - ageMs };
    packer.add(JSON.stringify({ seq, boot, ...ts, tq: 'est', x: seq }), seq - 1, NOW_MS);
  };
  for (let seq = 1; seq <= 150; seq++) reading(seq, 3_600_000 - seq);
  reading(151, 3_600_000, 'c');
  reading(153, 3_600_000, 'c');
  reading(154, 100);
  reading(155, undefined);
  packer.flush();
  expect(items.map(({ kind, span }) => [kind, span.from, span.to])).toEqual([
    ['backfill', 0, 100],
    ['backfill', 100, 150],
    ['backfill', 150, 151],
    ['backfill', 152, 153],
    ['state', 153, 154],
    ['state', 154, 155],
  ]);
  const first = parseSenml(Buffer.from(items[0]?.payload as string), NOW_MS);
  expect(first.at(-1)).toEqual({ seq: 100, boot: 'b', ts: NOW_MS - 3_599_900, tq: 'est', x: 100 });
});
