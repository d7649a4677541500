import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { FeedBacklog, GATEWAY_SILENCE_MS, ingestCost } from '../../../broker/feed/backlog.ts';
import { FairIntake, type IntakeShare } from '../../../broker/feed/fair-intake.ts';
import { FeedState } from '../../../broker/persistence/state/feed-state.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { FeedMessage } from '../../../core/protocol/index.ts';
import { FeedMessages } from '../../../core/protocol/index.ts';

const STEP_MS = 100;
/** Rate of an unthrottled publish loop. */
const FLOOD_PER_S = 100_000;

interface Client {
  topic: string;
  shard: number;
  perS: number;
  payload: Buffer;
  share: IntakeShare;
  /** Messages waiting in the client's socket. */
  due: number;
  sent: number;
  isPaused: boolean;
  pauses: number;
}

/** A broker's intake and one gateway, in virtual time. */
class Site {
  readonly clock = new VirtualClock();
  readonly feed = new FeedState();
  readonly backlog: FeedBacklog;
  readonly intake: FairIntake;
  readonly journal: Pick<FeedMessage, 'shard' | 'topic' | 'payload'>[] = [];
  readonly #clients: Client[] = [];
  readonly #offsets = new Map([0, 1].map((shard) => [shard, 0]));
  /** Messages a second that the gateway ingests; 0 while it is down. */
  capacity: number;

  constructor(capacity: number, journalBytesMax = 2 ** 30) {
    this.backlog = new FeedBacklog({ site: 'home', feed: this.feed, journalBytesMax, clock: this.clock });
    this.intake = new FairIntake(this.backlog, this.clock);
    this.capacity = capacity;
    this.feed.commit('home', []);
    this.backlog.requested([...this.#offsets], 0);
  }

  add(name: string, perS: number, { shard = 0, bytes = 100 } = {}): Client {
    const share = this.intake.open({
      describe: () => ({ account: 'shared', clientId: name }),
      resume: () => Object.assign(client, { isPaused: false }),
      keepAlive: () => {},
    });
    const payload = Buffer.alloc(bytes);
    const client: Client = { topic: name, shard, perS, payload, share, due: 0, sent: 0, isPaused: false, pauses: 0 };
    this.#clients.push(client);
    return client;
  }

  /** Simulates this many seconds, and returns the journal's peak length. */
  run(seconds: number): number {
    let longest = 0;
    for (let ms = STEP_MS; ms <= seconds * 1_000; ms += STEP_MS) {
      for (const client of this.#clients) this.#read(client);
      longest = Math.max(longest, this.journal.length);
      if (this.capacity > 0) this.#fetch();
      this.clock.advance(STEP_MS);
      if (ms % 1_000 === 0) this.backlog.update();
    }
    return longest;
  }

  #read(client: Client): void {
    const { shard, topic, payload, share } = client;
    client.due += (client.perS * STEP_MS) / 1_000;
    while (client.due >= 1 && !client.isPaused) {
      let bytes = share.allowedBytes();
      client.isPaused = bytes === 0;
      if (client.isPaused) client.pauses++;
      for (; bytes > 0 && client.due >= 1; bytes -= topic.length + payload.length) {
        client.due--;
        client.sent++;
        share.charge(shard, topic, payload.length);
        this.feed.count(shard);
        if (this.#offsets.has(shard)) this.journal.push({ shard, topic, payload });
      }
    }
  }

  #fetch(): void {
    const from = [...this.#offsets];
    const messages = this.journal.splice(0, (this.capacity * STEP_MS) / 1_000) as FeedMessage[];
    for (const { shard } of messages) this.#offsets.set(shard, this.#offsets.get(shard)! + 1);
    const advances = [...this.#offsets].map(([shard, next]) => ({ shard, next, lost: 0, filtered: 0 }));
    this.backlog.requested(from, 0);
    const rest = { offset: 0, sequence: 0, receivedMs: 0, isClockSynced: true, account: '' };
    const columns = FeedMessages.of(messages.map(({ shard, topic, payload }) => ({ shard, topic, payload, ...rest })));
    this.backlog.served(from, { type: 'batch', messages: columns, advances, hasMore: this.journal.length > 0 });
  }
}

describe('fair intake', () => {
  it.each([
    { flooders: 1, capacity: 20_000, bytes: 100 },
    { flooders: 1, capacity: 3_000, bytes: 10 },
    { flooders: 1, capacity: 50, bytes: 100_000 },
    { flooders: 5, capacity: 20_000, bytes: 100 },
    { flooders: 50, capacity: 20_000, bytes: 100 },
  ])('keeps a busy gateway under two seconds behind, and shares it: %o', ({ flooders, capacity, bytes }) => {
    const site = new Site(capacity);
    const loops = Array.from({ length: flooders }, (_, at) => site.add(`loop-${at}`, FLOOD_PER_S, { bytes }));
    const sensor = site.add('sensor', 1);
    expect(site.run(2)).toBeLessThan(2 * capacity);
    // Leave out what was sent so far, because the first flooder had the whole intake window to itself.
    const head = loops.map((loop) => loop.sent);
    expect(site.run(10)).toBeLessThan(2 * capacity);
    expect(sensor).toMatchObject({ sent: expect.toSatisfy((sent) => sent >= 11), pauses: 0 });
    const sent = loops.map((loop, at) => loop.sent - head[at]!);
    expect(sent.reduce((sum, each) => sum + each)).toBeGreaterThan(0.9 * 10 * capacity);
    expect(Math.min(...sent)).toBeGreaterThan(0.9 * Math.max(...sent));
  });

  it.each([2 ** 30, 2 ** 23])(
    'slows many moderate connections, and not a quiet one, with a journal of %i bytes',
    (bytesMax) => {
      const site = new Site(4_000, bytesMax);
      const fleet = Array.from({ length: 1_500 }, (_, at) => site.add(`meter-${at}`, 13, { bytes: 1_024 }));
      const freezer = site.add('freezer', 0.2);
      const longest = site.run(20);
      expect(longest).toBeLessThan(4 * site.capacity);
      expect(longest * 1_100).toBeLessThan(bytesMax);
      expect(freezer.sent).toBeGreaterThanOrEqual(3);
      expect(freezer.due).toBeLessThan(1.1);
      const sent = fleet.map((each) => each.sent);
      expect(sent.reduce((sum, each) => sum + each)).toBeGreaterThan(0.9 * 20 * site.capacity);
      expect(Math.min(...sent)).toBeGreaterThan((0.75 * 20 * site.capacity) / fleet.length);
    },
  );

  it('makes a bridge wait only while the journal is full', async () => {
    const site = new Site(1_000, 2 ** 20);
    let acknowledged = 0;
    for (let sent = 0; sent < 600; sent++) {
      void site.intake.takeBridged('_bridge-ttn', 0, 'up', 1_024).then(() => acknowledged++);
      site.feed.count(0);
      site.journal.push({ shard: 0, topic: 'up', payload: Buffer.alloc(1_024) });
    }
    await setImmediate();
    expect(acknowledged).toBe(Math.ceil(2 ** 19 / ingestCost('up', 1_024)));
    site.run(1);
    await setImmediate();
    expect(acknowledged).toBe(600);
  });

  it('pauses the publisher of a topic that a gateway reports as crowded, until the reports end', () => {
    const site = new Site(10_000);
    const [slow, other] = [site.add('slow', 50), site.add('other', 50)];
    site.run(1);
    const held = { messages: 1_500, bytes: 100_000, ageMs: 12_000, topic: 'slow' };
    site.intake.noteBusy({ type: 'busy', id: 1, origin: 'b', shards: [0], held, crowded: ['slow'] });
    site.run(2);
    expect([slow.sent, other.sent]).toEqual([50, 150]);
    expect(site.backlog.summary()).toMatchObject(held);
    site.run(2);
    expect(slow.sent).toBe(250);
    expect(site.backlog.summary()).toMatchObject({ messages: 0 });
  });

  it('names the flooder, and nobody once it has stopped', () => {
    const site = new Site(10_000);
    const loop = site.add('loop', FLOOD_PER_S);
    const bridge = site.add('bridge', 500);
    site.run(6);
    expect(site.intake.throttled()).toMatchObject([{ clientId: 'loop', topic: 'loop' }]);
    expect(bridge.sent).toBeGreaterThanOrEqual(5.8 * 500);
    Object.assign(loop, { perS: 0, due: 0 });
    site.run(4);
    expect(site.intake.throttled()).toEqual([]);
    expect(site.backlog.summary()).toMatchObject({ messages: 0, ageMs: 0 });
  });

  it('does not pause a fleet that the gateway keeps up with', () => {
    const site = new Site(32_000);
    const fleet = Array.from({ length: 20 }, (_, at) => site.add(`hub-${at}`, 1_500, { shard: at % 2 }));
    // Run for two seconds first, so that the intake window grows to the fleet's rate.
    site.run(2);
    const pauses = site.intake.pauses;
    site.run(5);
    expect(site.intake.pauses).toBe(pauses);
    for (const hub of fleet) expect(hub.sent).toBe(7 * 1_500);
  });

  it('takes everything during an outage, and drains it afterwards although the flood goes on', () => {
    const site = new Site(0);
    const loop = site.add('loop', 20_000);
    const sensor = site.add('sensor', 50);
    site.run(GATEWAY_SILENCE_MS / 1_000 + 7);
    expect(loop).toMatchObject({ sent: 12 * 20_000, isPaused: false });
    expect(site.backlog.summary()).toMatchObject({ ageMs: 11_000, topic: 'loop' });
    site.capacity = 15_000;
    site.run(40);
    expect(site.journal.length).toBeLessThan(2 * site.capacity);
    expect(sensor.pauses).toBe(0);
  });

  it('does not pause a client whose shard has no gateway, even beside a flood', () => {
    const site = new Site(5_000);
    site.add('loop', FLOOD_PER_S);
    const orphan = site.add('orphan', 5_000, { shard: 2 });
    site.run(3);
    expect(orphan).toMatchObject({ sent: 15_000, pauses: 0 });
  });
});
