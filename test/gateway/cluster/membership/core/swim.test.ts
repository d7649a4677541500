import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import {
  encodeMessage,
  SWIM_DEFAULTS,
  Swim,
  type SwimEffect,
  type SwimMessage,
  type SwimOptions,
  type Update,
} from '../../../../../gateway/cluster/membership/core/index.ts';

const { probePeriodMs, pingTimeoutMs } = SWIM_DEFAULTS;
const OTHERS = ['b', 'c', 'd', 'e'];
const SIX = [...OTHERS, 'f'];

type Sent = Extract<SwimEffect, { type: 'send' }>;

/** SWIM member a, whose peers are played by the test. */
class Table {
  readonly swim: Swim;
  nowMs = 1_000;
  /** Sent messages that the test has not taken yet. */
  sent: Sent[] = [];
  readonly effects: SwimEffect[] = [];

  constructor(others: readonly string[] = OTHERS, options: Partial<SwimOptions> = {}) {
    this.swim = new Swim({ ...SWIM_DEFAULTS, ...options, name: 'a', random: seededRandom('table') });
    this.do({ type: 'members', names: ['a', ...others] });
  }

  do(event: Parameters<Swim['step']>[0]): void {
    for (const effect of this.swim.step(event, this.nowMs)) {
      this.effects.push(effect);
      if (effect.type === 'send') this.sent.push(effect);
    }
  }

  hear(from: string, message: Partial<SwimMessage> & { type: SwimMessage['type'] }): void {
    this.do({
      type: 'message',
      from,
      path: 'udp',
      message: { incarnation: 0, updates: [], ...message } as SwimMessage,
    });
  }

  tell(from: string, ...updates: Update[]): void {
    this.hear(from, { type: 'gossip', updates });
  }

  /** Advances time by `ms`, running due ticks. The members in `answers` acknowledge their pings immediately. */
  pass(ms: number, answers: readonly string[] = []): void {
    const endMs = this.nowMs + ms;
    while (this.swim.nextDueMs <= endMs) {
      this.nowMs = this.swim.nextDueMs;
      this.do({ type: 'tick' });
      for (const { to, message } of this.take('ping')) {
        if (answers.includes(to)) this.hear(to, { type: 'ack', sequence: sequenceOf(message) });
      }
    }
    this.nowMs = endMs;
  }

  /** Removes and returns the sent messages of this type. */
  take(type: SwimMessage['type']): Sent[] {
    const taken = this.sent.filter(({ message }) => message.type === type);
    this.sent = this.sent.filter(({ message }) => message.type !== type);
    return taken;
  }

  nextPing(): Sent {
    for (;;) {
      const [ping] = this.take('ping');
      if (ping !== undefined) return ping;
      this.nowMs = this.swim.nextDueMs;
      this.do({ type: 'tick' });
    }
  }

  get counters() {
    return this.swim.status().counters;
  }
}

function sequenceOf(message: SwimMessage): number {
  return 'sequence' in message ? message.sequence : Number.NaN;
}

const suspect = (name: string, by: string, incarnation = 0): Update => ({ name, incarnation, state: 'suspect', by });
const dead = (name: string, by: string, incarnation = 0): Update => ({ name, incarnation, state: 'dead', by });
const alive = (name: string, incarnation: number): Update => ({ name, incarnation, state: 'alive', by: name });

describe('a probe', () => {
  it('is skipped while other traffic arrives from the member, and resumes when that stops', () => {
    let silentSinceMs = Number.POSITIVE_INFINITY;
    const it: Table = new Table(['b'], { heardAtMs: () => Math.min(it.nowMs - 1, silentSinceMs) });
    it.pass(10_000);
    expect(it.counters.probes).toBe(0);
    silentSinceMs = it.nowMs;
    it.pass(3.1 * probePeriodMs);
    expect(it.swim.stateOf('b')).toBe('suspect');
  });

  it('goes to a suspect despite its other traffic, so that it can refute', () => {
    const it: Table = new Table(['b', 'c'], { heardAtMs: () => it.nowMs });
    it.tell('c', suspect('b', 'c'));
    expect(it.nextPing().to).toBe('b');
  });

  it('goes to each member in turn, and ends with an ack', () => {
    const it = new Table();
    const targets = OTHERS.map(() => {
      const { to, message } = it.nextPing();
      it.hear(to, { type: 'ack', sequence: sequenceOf(message) });
      return to;
    });
    expect(targets.toSorted()).toEqual(OTHERS);
    expect(it.counters).toMatchObject({ probesFailed: 0, suspicions: 0 });
  });

  it('asks others, and over the connection, when the target does not answer in time', () => {
    const it = new Table();
    const { to, path, message } = it.nextPing();
    expect(path).toBe('udp');
    it.nowMs += pingTimeoutMs;
    it.do({ type: 'tick' });
    const asked = it.take('pingReq');
    expect(asked.map((sent) => sent.to).toSorted()).toEqual(OTHERS.filter((name) => name !== to));
    expect(asked.every((sent) => sent.message.type === 'pingReq' && sent.message.target === to)).toBe(true);
    expect(it.take('ping')).toMatchObject([{ to, path: 'tcp', message: { sequence: sequenceOf(message) } }]);
    it.hear(asked[0]!.to, { type: 'ack', sequence: sequenceOf(message) });
    it.pass(probePeriodMs);
    expect(it.swim.stateOf(to)).toBe('alive');
    expect(it.counters).toMatchObject({ probesIndirect: 1, suspicions: 0 });
  });

  it('that is unanswered raises a suspicion, sent to the suspect first', () => {
    const it = new Table();
    const { to } = it.nextPing();
    it.pass(probePeriodMs - 1);
    expect(it.swim.stateOf(to)).toBe('alive');
    it.sent = [];
    it.pass(1);
    expect(it.swim.stateOf(to)).toBe('suspect');
    const gossip = it.take('gossip').find((sent) => sent.to === to);
    expect(gossip?.message.updates[0]).toEqual(suspect(to, 'a'));
  });

  it('ignores an ack from a non-member, of another sequence, or unsolicited', () => {
    const it = new Table();
    const { to, message } = it.nextPing();
    const other = OTHERS.find((name) => name !== to)!;
    it.hear(other, { type: 'ack', sequence: sequenceOf(message) });
    it.hear(to, { type: 'ack', sequence: sequenceOf(message) + 1 });
    it.pass(probePeriodMs);
    expect(it.swim.stateOf(to)).toBe('suspect');
  });

  it('does not suspect a target that has refuted meanwhile', () => {
    const it = new Table();
    const { to } = it.nextPing();
    it.tell(to, alive(to, 3));
    it.pass(probePeriodMs);
    expect(it.swim.stateOf(to)).toBe('alive');
    expect(it.counters).toMatchObject({ probesFailed: 1, suspicions: 0 });
  });

  it("lengthens this member's timeouts when its helpers are silent too, but not when they nack", () => {
    const silent = new Table();
    silent.nextPing();
    silent.pass(probePeriodMs);
    expect(silent.swim.status().localHealth).toBe(3);
    const helped = new Table();
    const { to, message } = helped.nextPing();
    helped.nowMs += pingTimeoutMs;
    helped.do({ type: 'tick' });
    for (const { to: helper } of helped.take('pingReq'))
      helped.hear(helper, { type: 'nack', sequence: sequenceOf(message) });
    helped.nowMs += probePeriodMs - pingTimeoutMs;
    helped.do({ type: 'tick' });
    expect(helped.swim.stateOf(to)).toBe('suspect');
    expect(helped.swim.status().localHealth).toBe(0);
  });
});

describe('a member that helps', () => {
  const request = { type: 'pingReq', sequence: 77, target: 'd' } as const;

  it('pings the target and relays the ack', () => {
    const it = new Table();
    it.hear('c', request);
    const [ping] = it.take('ping');
    expect(ping?.to).toBe('d');
    it.hear('d', { type: 'ack', sequence: sequenceOf(ping!.message), incarnation: 4 });
    const [answer] = it.take('ack');
    expect(answer).toMatchObject({ to: 'c', message: { sequence: 77 } });
    expect(answer?.message.updates).toContainEqual(alive('d', 4));
  });

  it('nacks on timeout or for an unknown target', () => {
    const it = new Table();
    it.hear('c', request);
    it.pass(pingTimeoutMs);
    expect(it.take('nack')).toMatchObject([{ to: 'c', message: { sequence: 77 } }]);
    it.hear('c', { ...request, target: 'nobody' });
    expect(it.take('nack')).toHaveLength(1);
    expect(it.counters.relaysRefused).toBe(1);
  });

  it('limits concurrent indirect probes', () => {
    const it = new Table(OTHERS, { relaysMax: 2 });
    for (let each = 0; each < 3; each++) it.hear('c', request);
    expect(it.take('ping')).toHaveLength(2);
    expect(it.take('nack')).toHaveLength(1);
  });
});

describe('a suspicion', () => {
  it('that is not refuted marks the member dead, sooner with more confirmations', () => {
    const alone = new Table(SIX);
    alone.tell('b', suspect('e', 'b'));
    alone.pass(4_000, SIX);
    expect(alone.swim.stateOf('e')).toBe('suspect');
    const confirmed = new Table(SIX);
    for (const by of ['b', 'c', 'd', 'f']) confirmed.tell('b', suspect('e', by));
    confirmed.pass(749, SIX);
    expect(confirmed.swim.stateOf('e')).toBe('suspect');
    confirmed.pass(2, SIX);
    expect(confirmed.swim.stateOf('e')).toBe('dead');
    expect(confirmed.counters.deaths).toBe(1);
  });

  it('is refuted by a higher incarnation, from anybody or by any message of the suspect', () => {
    const it = new Table();
    it.tell('b', suspect('e', 'b'), suspect('d', 'b'));
    it.tell('c', alive('e', 1));
    it.hear('d', { type: 'ping', sequence: 1, incarnation: 1 });
    expect([it.swim.stateOf('d'), it.swim.stateOf('e')]).toEqual(['alive', 'alive']);
    it.tell('b', suspect('e', 'c'));
    expect(it.swim.stateOf('e')).toBe('alive');
  });

  it('is piggybacked on every message to the suspect', () => {
    const it = new Table();
    it.tell('b', suspect('e', 'b'));
    it.sent = [];
    it.hear('e', { type: 'ping', sequence: 5 });
    expect(it.take('ack')[0]?.message.updates[0]).toEqual(suspect('e', 'a'));
  });

  it('is included in each ping while it lasts, and an ack corrects it', () => {
    const it = new Table();
    it.tell('b', suspect('e', 'b'), suspect('d', 'c'));
    for (let each = 0; each < 5; each++) {
      const { message, path } = it.nextPing();
      if (path === 'udp') expect(message.updates).toContainEqual(suspect('e', 'b'));
    }
    it.tell('b', alive('e', 1), dead('d', 'b'));
    it.hear('c', { type: 'ping', sequence: 1, updates: [suspect('e', 'b'), suspect('d', 'c'), alive('b', 0)] });
    const [ack] = it.take('ack');
    expect(ack?.message.updates.slice(0, 2)).toEqual([
      alive('e', 1),
      expect.objectContaining({ name: 'd', state: 'dead' }),
    ]);
  });

  it('never exceeds the message size, however long the names', () => {
    const long = Array.from({ length: 40 }, (_, nth) => `${'x'.repeat(61)}-${nth}`);
    const it = new Table(long);
    it.tell(long[0]!, ...long.slice(1, 20).map((name) => suspect(name, long[20]!)));
    const bytes = [0, 1, 2].map(() => encodeMessage(it.nextPing().message).length);
    expect(Math.max(...bytes)).toBeLessThan(960);
  });

  it('of oneself is refuted at once, to the sender and to all', () => {
    const it = new Table();
    it.tell('b', suspect('a', 'c', 6));
    expect(it.swim.incarnation).toBe(7);
    const [answer] = it.take('gossip');
    expect(answer).toMatchObject({ to: 'b', message: { incarnation: 7 } });
    expect(answer?.message.updates).toContainEqual(alive('a', 7));
    it.tell('b', suspect('a', 'c', 6), dead('a', 'd', 6), alive('a', 7));
    expect(it.counters.refutations).toBe(1);
    it.tell('b', { name: 'a', incarnation: 9, state: 'left', by: 'a' });
    expect(it.swim.incarnation).toBe(10);
  });

  it('from or about a non-member is ignored', () => {
    const it = new Table();
    it.tell('b', suspect('e', 'nobody'), dead('nobody', 'b'));
    expect(it.swim.stateOf('e')).toBe('alive');
    expect(it.counters.ofNobody).toBe(2);
  });

  it('after a refused connection ends in half a second, unless it is refuted', () => {
    const it = new Table(['b', 'c']);
    it.do({ type: 'refused', name: 'c' });
    expect(it.swim.stateOf('c')).toBe('suspect');
    it.do({ type: 'refused', name: 'b' });
    it.hear('b', { type: 'ping', sequence: 1, incarnation: 1 });
    it.pass(501, ['b']);
    expect([it.swim.stateOf('b'), it.swim.stateOf('c')]).toEqual(['alive', 'dead']);
    it.do({ type: 'refused', name: 'nobody' });
  });

  it('does not age while this process is stalled', () => {
    const it = new Table(SIX);
    for (const by of ['b', 'c', 'd', 'f']) it.tell('b', suspect('e', by));
    it.pass(600, SIX);
    it.nowMs += 10_000;
    it.do({ type: 'tick' });
    expect(it.swim.stateOf('e')).toBe('suspect');
    expect(it.effects).toContainEqual({ type: 'note', note: { kind: 'stoodStill', forMs: expect.any(Number) } });
    expect(it.swim.status().localHealth).toBe(1);
    it.pass(200 + probePeriodMs, SIX);
    expect(it.swim.stateOf('e')).toBe('dead');
  });
});

describe('a member that is dead', () => {
  it('is pinged occasionally, and revives when it answers with a higher incarnation', () => {
    const it = new Table(['b']);
    it.tell('b', dead('b', 'b', 2));
    it.sent = [];
    it.nowMs = it.swim.nextDueMs;
    const ping = it.nextPing();
    expect(ping).toMatchObject({ to: 'b', message: { updates: [dead('b', 'a', 2)] } });
    it.hear('b', { type: 'ack', sequence: sequenceOf(ping.message), incarnation: 2 });
    expect(it.swim.stateOf('b')).toBe('dead');
    it.hear('b', { type: 'ack', sequence: sequenceOf(ping.message), incarnation: 3 });
    expect(it.swim.stateOf('b')).toBe('alive');
  });

  it('is removed once it leaves the cluster, and its state is remembered for a while', () => {
    const it = new Table();
    it.tell('b', dead('e', 'b', 2));
    it.do({ type: 'members', names: ['a', 'b', 'c', 'd'] });
    expect(it.swim.stateOf('e')).toBeUndefined();
    it.tell('b', dead('e', 'b', 2));
    expect(it.counters.ofNobody).toBe(0);
    it.do({ type: 'members', names: ['a', ...OTHERS] });
    expect(it.swim.stateOf('e')).toBe('dead');
    it.do({ type: 'members', names: ['a', 'b', 'c', 'd'] });
    it.pass(61_000, OTHERS);
    it.do({ type: 'members', names: ['a', ...OTHERS] });
    expect(it.swim.stateOf('e')).toBe('alive');
  });
});

describe('a full state exchange', () => {
  it('is requested until answered, and then rarely', () => {
    const it = new Table();
    it.pass(3_000, OTHERS);
    const asked = it.take('sync');
    expect(asked.length).toBeGreaterThan(3);
    expect(asked.every(({ path, message }) => path === 'tcp' && message.type === 'sync' && message.isAsking)).toBe(
      true,
    );
    it.hear('b', { type: 'sync', isAsking: false, members: [{ name: 'c', incarnation: 2, state: 'dead' }] });
    expect(it.swim.stateOf('c')).toBe('dead');
    it.pass(1_000, OTHERS);
    it.take('sync');
    it.pass(15_000, OTHERS);
    expect(it.take('sync')).toHaveLength(0);
  });

  it('is answered in as many messages as it takes', () => {
    const names = Array.from({ length: 200 }, (_, nth) => `gateway-of-a-long-name-${nth}`);
    const it = new Table(names);
    it.take('sync');
    it.hear(names[0]!, { type: 'sync', isAsking: true, members: [] });
    const answers = it.take('sync').map(({ message }) => (message.type === 'sync' ? message.members : []));
    expect(answers.length).toBeGreaterThan(3);
    expect(answers.flat().map(({ name }) => name)).toEqual(['a', ...names]);
  });
});

describe('a non-member', () => {
  it('is ignored and counted', () => {
    const it = new Table();
    it.hear('nobody', { type: 'ping', sequence: 1, updates: [dead('b', 'nobody')] });
    expect(it.take('ack')).toEqual([]);
    expect(it.swim.stateOf('b')).toBe('alive');
    expect(it.counters.fromNobody).toBe(1);
  });

  it('ignores all messages', () => {
    const it = new Table();
    it.do({ type: 'members', names: ['b', 'c'] });
    expect(it.swim.nextDueMs).toBeGreaterThan(it.nowMs + 10_000);
    it.hear('b', { type: 'ping', sequence: 1 });
    expect(it.take('ack')).toEqual([]);
  });
});

it('a leaving member announces it, and then is silent', () => {
  const it = new Table();
  it.sent = [];
  it.do({ type: 'leave' });
  const farewells = it.take('gossip');
  expect(farewells.map(({ to }) => to).toSorted()).toEqual(OTHERS);
  expect(farewells[0]?.message.updates[0]).toEqual({ name: 'a', incarnation: 0, state: 'left', by: 'a' });
  it.hear('b', { type: 'ping', sequence: 1 });
  expect(it.sent).toEqual([]);
  expect(it.swim.nextDueMs).toBe(Number.POSITIVE_INFINITY);
});
