import pino from 'pino';
import { expect, test } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { parseMeshTopic } from '../../../../core/protocol/index.ts';
import type { SyncMessage } from '../../../../gateway/cluster/crdt/index.ts';
import { SiteLink } from '../../../../gateway/devices/live-state/index.ts';
import { at, replicaNamed } from '../../cluster/crdt/replicas.ts';

const linkKey = 'what the two sites share';

function twoSites(): { north: SiteLink; south: SiteLink; onTheWay: { topic: string; payload: Buffer }[] } {
  const onTheWay: { topic: string; payload: Buffer }[] = [];
  const publish = (topic: string, payload: Buffer) => void onTheWay.push({ topic, payload });
  const deps = { publish, clock: new VirtualClock(), log: pino({ level: 'silent' }) };
  const north = new SiteLink({ site: 'north', others: [{ site: 'south', linkKey }], ...deps });
  const south = new SiteLink({ site: 'south', others: [{ site: 'north', linkKey }], ...deps });
  return { north, south, onTheWay };
}

function largeDelta(): SyncMessage {
  const state = replicaNamed('a');
  for (let n = 0; n < 300; n++)
    state.write(at('=x', `doc ${n}`), Buffer.from(Array.from({ length: 400 }, (_, i) => (i * n * 31) % 251)));
  return { type: 'delta', delta: state.since(new Map()) };
}

function heard(link: SiteLink): [string, SyncMessage][] {
  const messages: [string, SyncMessage][] = [];
  link.onMessage((from, message) => messages.push([from, message]));
  return messages;
}

test("a message arrives in parts, reordered and duplicated, on the other site's topic", () => {
  const { north, south, onTheWay } = twoSites();
  const messages = heard(south);
  const message = largeDelta();
  north.send('site/south', message);
  expect(onTheWay.length).toBeGreaterThan(1);
  for (const { topic } of onTheWay) expect(topic).toBe('mesh/v1/south/north/sync');
  for (const { topic, payload } of [...onTheWay.slice(1), ...onTheWay].reverse()) {
    south.deliver(parseMeshTopic(topic)?.device ?? '', payload);
  }
  expect(messages.map(([from]) => from)).toEqual(['site/north']);
  expect(messages[0]?.[1].type).toBe('delta');
});

test('a message with the wrong key, reflected or altered is refused and counted', () => {
  const { north, south, onTheWay } = twoSites();
  const messages = heard(south);
  north.send('site/south', { type: 'wantBuckets', cause: 'missed', vector: new Map(), buckets: [] });
  const payload = onTheWay[0]?.payload as Buffer;
  const changed = Buffer.from(payload);
  changed[20] = (changed[20] as number) ^ 1;
  south.deliver('north', changed);
  south.deliver('north', Buffer.from('garbage'));
  // A site's own message, reflected back to it.
  north.deliver('south', payload);
  const stranger = new SiteLink({
    site: 'north',
    others: [{ site: 'south', linkKey: 'another secret of sites' }],
    clock: new VirtualClock(),
    log: pino({ level: 'silent' }),
    publish: (_topic, forged) => south.deliver('north', forged),
  });
  stranger.send('site/south', { type: 'wantBuckets', cause: 'missed', vector: new Map(), buckets: [] });
  expect(messages).toEqual([]);
  expect([south.counters.refused, north.counters.refused]).toEqual([3, 1]);
  south.deliver('north', payload);
  expect(messages).toHaveLength(1);
});
