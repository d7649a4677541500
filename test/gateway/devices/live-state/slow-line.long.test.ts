import { createHash } from 'node:crypto';
import pino from 'pino';
import { expect, test } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import type { State } from '../../../../gateway/cluster/crdt/core/index.ts';
import type { SyncMessage } from '../../../../gateway/cluster/crdt/index.ts';
import { SiteLink } from '../../../../gateway/devices/live-state/index.ts';
import { at, replicaNamed } from '../../cluster/crdt/replicas.ts';
import { Nodes } from '../../cluster/crdt/sync/nodes.ts';
import { SlowLine, type SlowLineOptions } from './slow-line.ts';

const linkKey = 'what the two sites share';
const MIB = 1024 * 1024;
/** A 1 Mbit/s line that queues at most as many bytes as a link between brokers does. */
const SLOW = { bytesPerSecond: 125_000, delayMs: 50, queueBytesMax: MIB };

function twoSites(options: Omit<SlowLineOptions, 'clock'> = SLOW) {
  const clock = new VirtualClock();
  const log = pino({ level: 'silent' });
  const toSouth = new SlowLine({ clock, ...options }, (payload) => south.deliver('north', payload));
  const toNorth = new SlowLine({ clock, ...options }, (payload) => north.deliver('south', payload));
  const linkOf = (site: string, other: string, line: SlowLine): SiteLink =>
    new SiteLink({
      site,
      others: [{ site: other, linkKey }],
      clock,
      log,
      publish: (_topic, payload) => line.send(payload),
    });
  const north = linkOf('north', 'south', toSouth);
  const south = linkOf('south', 'north', toNorth);
  return { clock, north, south, toNorth, toSouth };
}

/** Records only the message types, because a failed assertion would print every byte. */
function heard(link: SiteLink): string[] {
  const messages: string[] = [];
  link.onMessage((_from, { type }) => messages.push(type));
  return messages;
}

/** Writes incompressible data. */
function write(state: State, bytes: number): void {
  const valueBytes = Math.min(bytes, 50_000);
  for (let n = 0; n < bytes; n += valueBytes) {
    const noise = createHash('shake256', { outputLength: valueBytes }).update(`${state.replica} ${n}`).digest();
    state.write(at('=x', `${state.replica} ${n}`), noise);
  }
}

function delta(bytes: number): SyncMessage {
  const state = replicaNamed('a');
  write(state, bytes);
  return { type: 'delta', delta: state.since(new Map()) };
}

const QUESTION: SyncMessage = {
  type: 'digest',
  replica: 'south/a~1',
  vector: new Map(),
  wantsReply: true,
  reports: [],
};

test("a message larger than the brokers' link queue arrives at link speed", () => {
  const { clock, north, south, toSouth } = twoSites();
  const messages = heard(south);
  north.send('site/south', delta(3 * MIB));
  clock.advance(1.1 * ((3 * MIB) / SLOW.bytesPerSecond) * 1_000);
  expect(messages).toHaveLength(1);
  expect(toSouth.dropped).toBe(0);
  expect(toSouth.waitingBytesPeak).toBeLessThan(MIB / 4);
});

test('lost, reordered and duplicated parts still reassemble into one message', () => {
  const faults = { random: seededRandom('faults'), lost: 0.1, doubled: 0.1, jitterMs: 800 };
  const { clock, north, south } = twoSites({ ...SLOW, faults });
  const messages = heard(south);
  north.send('site/south', delta(3 * MIB));
  clock.advance(2 * ((3 * MIB) / SLOW.bytesPerSecond) * 1_000);
  expect(messages).toEqual(['delta']);
  expect(north.counters.givenUp).toBe(0);
  expect(clock.nextDueMs()).toBeUndefined();
});

test('retransmissions do not saturate even a 64 kbit/s link', () => {
  const { clock, north, south, toSouth } = twoSites({ ...SLOW, bytesPerSecond: 8_000 });
  const messages = heard(south);
  north.send('site/south', delta(MIB));
  clock.advance(1.2 * (MIB / 8_000) * 1_000);
  expect(messages).toHaveLength(1);
  expect(toSouth.waitingBytesPeak).toBeLessThan(MIB / 2);
});

test('while a large message is in flight, a small one overtakes it, another large one is skipped, and requests go unanswered', () => {
  const { clock, north, south } = twoSites();
  const messages = heard(south);
  const questions = heard(north);
  north.send('site/south', delta(MIB));
  north.send('site/south', delta(2 * MIB));
  north.send('site/south', delta(100));
  clock.advance(3_000);
  expect(messages).toHaveLength(1);
  south.send('site/north', QUESTION);
  clock.advance(10_000);
  expect(messages).toHaveLength(2);
  expect([north.counters.deferred, questions.length]).toEqual([1, 0]);
  // The next delta is deferred too, since it may depend on the one that the other site lacks.
  north.send('site/south', delta(MIB));
  south.send('site/north', QUESTION);
  clock.advance(10_000);
  expect([messages.length, north.counters.deferred, questions.length]).toEqual([2, 2, 1]);
  north.send('site/south', delta(MIB));
  clock.advance(10_000);
  expect(messages).toHaveLength(3);
});

test('an unacknowledged message is dropped, and the next one is sent', () => {
  const { clock, north, south, toSouth } = twoSites();
  const messages = heard(south);
  north.send('site/south', delta(MIB));
  clock.advance(3_000);
  toSouth.isCut = true;
  clock.advance(180_000);
  expect(north.counters.givenUp).toBe(1);
  expect(toSouth.dropped).toBeLessThan(20);
  expect(clock.nextDueMs()).toBeUndefined();
  toSouth.isCut = false;
  north.send('site/south', delta(MIB));
  clock.advance(10_000);
  expect(messages).toHaveLength(1);
});

test('an outage mid-transfer costs little more than its duration', () => {
  const { clock, north, south, toSouth } = twoSites();
  const messages = heard(south);
  north.send('site/south', delta(2 * MIB));
  clock.advance(5_000);
  toSouth.isCut = true;
  clock.advance(10_000);
  toSouth.isCut = false;
  clock.advance(30_000);
  expect(messages).toHaveLength(1);
});

test("only the site's representative acknowledges; when it changes, the transfer ends so that the new one can ask", () => {
  const { clock, north, south, toNorth } = twoSites();
  const stop = south.onMessage(() => {});
  north.send('site/south', delta(2 * MIB));
  clock.advance(8_000);
  stop();
  const answered = toNorth.bytes;
  clock.advance(2_000);
  expect(toNorth.bytes).toBe(answered);
  // The new listener has no state, like a gateway that takes over.
  heard(south);
  clock.advance(10_000);
  expect(north.counters.givenUp).toBe(1);
  expect(clock.nextDueMs()).toBeUndefined();
});

test('a site without a representative stops sending', () => {
  const { clock, north, south } = twoSites();
  const stop = north.onMessage(() => {});
  heard(south);
  north.send('site/south', delta(2 * MIB));
  clock.advance(1_000);
  stop();
  clock.advance(10_000);
  expect(clock.nextDueMs()).toBeUndefined();
});

test('two sites that keep writing converge over a slow link, which is then idle', () => {
  const { clock, north, south, toNorth, toSouth } = twoSites();
  const sites = new Nodes();
  const links = { north, south };
  for (const [name, link] of Object.entries(links)) {
    write(sites.add(name), 1.5 * MIB);
    link.onMessage((from, message) => sites.step(name, { type: 'message', from, message }));
    const others = Object.keys(links).flatMap((other) => (other === name ? [] : [`site/${other}`]));
    sites.step(name, { type: 'peers', peers: others, required: others });
  }
  const goOn = (forMs: number): void => {
    for (const endMs = clock.monotonicMs() + forMs; clock.monotonicMs() < endMs; clock.advance(100)) {
      sites.nowMs = clock.monotonicMs();
      for (const [name, state] of sites.states) {
        state.write(at('=now', name), sites.nowMs);
        sites.step(name, { type: 'flush' });
        sites.step(name, { type: 'tick' });
      }
      for (const { from, to, message } of sites.sent.splice(0)) links[from as keyof typeof links].send(to, message);
    }
  };
  goOn(20_000);
  const carried = toSouth.bytes + toNorth.bytes;
  expect(carried).toBeLessThan(2 * 1.6 * MIB);
  goOn(5_000);
  expect(toSouth.bytes + toNorth.bytes - carried).toBeLessThan(MIB / 10);
  const [one, other] = [...sites.states.values()];
  expect(one?.sizes.docs).toBe(other?.sizes.docs);
  expect(toSouth.dropped + toNorth.dropped).toBe(0);
});
