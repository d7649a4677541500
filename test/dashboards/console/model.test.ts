import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import {
  deadLetter,
  type GatewayStatus,
  meshTopic,
  type ReadingAccount,
  type TopicKind,
} from '../../../core/protocol/index.ts';
import { CounterRate, type MeshEvent, MeshModel } from '../../../dashboards/console/model/mesh-model.ts';
import { Spark } from '../../../dashboards/console/model/spark.ts';
import type { Overview } from '../../../dashboards/console/model/types.ts';
import { clockStatus, memberStatus, NTP_REFERENCE, unsynchronised } from '../../support/clocks.ts';
import { clusterStatus } from '../../support/cluster-status.ts';
import { brokerHealth, SITE } from '../support/mesh.ts';

const NO_DEVICES = { total: 0, online: 0, silent: 0, offline: 0, forgotten: 0 };

function modelWithClock(nodes?: Overview['nodes']) {
  const clock = new VirtualClock();
  const model = new MeshModel({
    site: SITE,
    brokers: [
      { id: 'b1', address: '127.0.0.1:1883' },
      { id: 'b2', address: '127.0.0.1:1884' },
    ],
    gateways: [
      { id: 'g1', address: '127.0.0.1:1' },
      { id: 'g2', address: '127.0.0.1:2' },
    ],
    storeAddress: '127.0.0.1:8086',
    nodes,
  });
  const now = () => ({ wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
  return {
    clock,
    model,
    apply: (event: MeshEvent) => model.apply(event, now()),
    say(device: string, kind: TopicKind, payload: unknown): void {
      const text = typeof payload === 'string' ? payload : JSON.stringify(payload);
      model.apply({ type: 'message', topic: meshTopic(SITE, device, kind), payload: Buffer.from(text) }, now());
    },
    overview: (counts: object = {}): Overview => model.overview(now(), { ...NO_DEVICES, ...counts }),
  };
}

function status(id: string, account: Partial<ReadingAccount> = {}): GatewayStatus {
  const zero = {
    sent: 0,
    stored: 0,
    buffered: 0,
    dropped: 0,
    missing: 0,
    rejected: 0,
    lost: 0,
    unnumbered: 0,
    duplicates: 0,
    received: 0,
    refused: 0,
  };
  return {
    id,
    site: SITE,
    uptimeS: 1,
    brokerUp: true,
    storeUp: true,
    store: 'test',
    devices: 1,
    shards: [1, 2],
    account: { ...zero, ...account },
    buffer: { readings: 0, bytes: 0, lostPositions: 0 },
    latencyMs: { p50: 1, p99: 2 },
    ...clusterStatus({ ...zero, ...account }),
  };
}

describe('rates', () => {
  it('of a counter are unknown across a restart', () => {
    const rate = new CounterRate();
    expect(rate.update(100, 0)).toBeNull();
    expect(rate.update(150, 5_000)).toBe(10);
    expect(rate.update(3, 10_000)).toBeNull();
    expect(rate.update(8, 15_000)).toBe(1);
  });
});

describe('a sparkline', () => {
  it('covers minutes in constant space, keeps order and the newest value', () => {
    const spark = new Spark();
    for (let second = 0; second < 3_600; second++) spark.add(second, second * 1_000);
    const values = spark.values();
    expect(values.length).toBeLessThanOrEqual(32);
    expect(values).toEqual([...values].sort((a, b) => a - b));
    expect(values.at(-1)).toBe(3_599);
    expect(values[0]).toBeLessThan(3_599 - 400);
  });
});

describe('the overview', () => {
  it('sums the delivery accounting over gateways and says whether it balances', () => {
    const { clock, apply, overview } = modelWithClock();
    apply({
      type: 'gatewayStatus',
      id: 'g1',
      status: status('g1', { sent: 100, stored: 88, buffered: 9, rejected: 2, dropped: 1 }),
    });
    expect(overview().account).toMatchObject({ sent: 100, unknown: ['g2'] });
    apply({ type: 'gatewayStatus', id: 'g2', status: status('g2', { sent: 50, stored: 50 }) });
    expect(overview().account).toMatchObject({
      sent: 150,
      stored: 138,
      buffered: 9,
      rejected: 2,
      dropped: 1,
      closed: true,
    });
    apply({ type: 'gatewayStatus', id: 'g2', status: status('g2', { sent: 53, stored: 50, missing: 3 }) });
    // Briefly missing readings are in flight. Only those that stay missing count as lost.
    expect(overview().account).toMatchObject({ closed: false, missing: 3, overdue: 0 });
    const later = (missing: number) => {
      clock.advance(8_000);
      apply({ type: 'gatewayStatus', id: 'g2', status: status('g2', { sent: 53, stored: 53 - missing, missing }) });
    };
    for (const missing of [3, 2, 3]) later(missing);
    expect(overview().words).toContain('2 readings missing');
    expect(overview().tone).toBe('bad');
    later(0);
    expect(overview().account).toMatchObject({ closed: true, overdue: 0 });
    later(3);
    apply({ type: 'gatewayStatus', id: 'g2', status: undefined });
    expect(overview().account).toMatchObject({ sent: 153, silent: ['g2'] });
  });

  it('knows brokers by their connection, and others by fresh health', () => {
    const { clock, apply, say, overview } = modelWithClock();
    apply({ type: 'brokerConnection', id: 'b1', up: true });
    say('b1', 'health', brokerHealth('b1', ['b2'], { atMs: 1_000, publishedTotal: 100 }));
    say('b3', 'health', brokerHealth('b3', []));
    clock.advance(5_000);
    say('b1', 'health', brokerHealth('b1', ['b2'], { atMs: 6_000, publishedTotal: 600 }));
    const rows = () => Object.fromEntries(overview().brokers.map((row) => [row.id, row]));
    expect(rows()).toMatchObject({
      b1: { state: 'up', health: { publishedPerS: 100 }, links: [{ peer: 'b2', state: 'up' }] },
      b2: { state: 'unknown' },
      b3: { state: 'up' },
    });
    clock.advance(16_000);
    expect(rows()).toMatchObject({ b1: { state: 'up', links: [{ state: 'down' }] }, b3: { state: 'down' } });
    apply({ type: 'brokerConnection', id: 'b1', up: false });
    expect(overview().words[0]).toBe('Broker b1, Broker b3 are down');
  });

  it("reports a link's backlog, and which broker drains", () => {
    const { apply, say, overview } = modelWithClock();
    for (const id of ['b1', 'b2']) apply({ type: 'brokerConnection', id, up: true });
    const waiting = { backlogMessages: 5, backlogBytes: 640, backlogAgeMs: 3_000 };
    const links = brokerHealth('b1', ['b2']).links.map((link) => ({ ...link, ...waiting }));
    say('b1', 'health', brokerHealth('b1', [], { links, isDraining: true }));
    say('b2', 'health', brokerHealth('b2', ['b1']));
    expect(overview()).toMatchObject({
      tone: 'warn',
      brokers: [{ links: [waiting], health: { isDraining: true } }, {}],
    });
    expect(overview().words).toEqual(['Broker b1 is draining']);
  });

  it('warns of a dead polled device without calling its gateway unhealthy', () => {
    const { apply, overview } = modelWithClock();
    const problems = [{ code: 'POLL_FAILED', reason: 'meter: no response.' }];
    for (const id of ['g1', 'g2']) apply({ type: 'gatewayStatus', id, status: { ...status(id), problems } });
    expect(overview().problems.filter(({ text }) => text.includes('meter'))).toEqual([
      { tone: 'warn', subject: 'devices', text: 'meter: no response.' },
    ]);
  });

  it("passes an automation's faults to the page, and no other problem's text", () => {
    const { apply, overview } = modelWithClock();
    const automationFaults = [{ kind: 'stopped' as const, automation: 'fan' }];
    const problems = [
      { code: 'AUTOMATION_FAULT', reason: 'New.', automation: 'fan', automationFaults },
      { code: 'POLL_FAILED', reason: 'meter: the condition holds' },
    ];
    apply({ type: 'gatewayStatus', id: 'g1', status: { ...status('g1'), problems } });
    const listed = overview().problems.filter(({ subject }) => subject === 'devices');
    expect(listed.map(({ faults }) => faults)).toEqual([automationFaults, undefined]);
  });

  it('puts the worst first, and says so when healthy', () => {
    const { apply, overview } = modelWithClock();
    for (const id of ['b1', 'b2']) apply({ type: 'brokerConnection', id, up: true });
    for (const id of ['g1', 'g2']) apply({ type: 'gatewayStatus', id, status: status(id) });
    apply({ type: 'storeProbe', up: true, roundTripMs: 2 });
    expect(overview().words).toEqual(['Connecting to a broker']);
    apply({ type: 'listeningTo', id: 'b1' });
    expect(overview().words).toEqual(['Running, waiting for the first device']);
    expect(overview({ total: 1, online: 1 })).toMatchObject({ tone: 'ok', words: ['Everything is running'] });
    const counts = { total: 1, offline: 1 };
    expect(overview(counts)).toMatchObject({ tone: 'warn', words: ['1 device offline'] });
    apply({ type: 'storeProbe', up: false, roundTripMs: null });
    expect(overview()).toMatchObject({ tone: 'bad' });
    expect(overview(counts).words).toEqual([
      'The store is unreachable; the gateways are buffering readings',
      '1 device offline',
    ]);
  });

  it('warns of a store that is down while its replicas take the writes', () => {
    const { apply, overview } = modelWithClock();
    const stores = [false, true, true].map((isUp, at) => ({ name: `s${at}`, isUp, behind: 0, rejected: 0, missed: 0 }));
    apply({ type: 'gatewayStatus', id: 'g1', status: { ...status('g1'), stores } });
    expect(overview().words).toEqual(['Gateway g1 cannot write to 1 of its stores']);
  });

  it('reports a dead machine in place of its parts and their effects, but keeps other faults', () => {
    const { apply, overview } = modelWithClock([{ name: 'node-2', hostname: 'shed', parts: ['b2', 'g2', 'store-2'] }]);
    const stores = [true, false].map((isUp, at) => ({ name: `s${at}`, isUp, behind: 0, rejected: 0, missed: 0 }));
    const problems = [
      { code: 'JOB_FAILING', reason: 'repair', job: 'repair' },
      { code: 'JOB_FAILING', reason: 'audit log', job: 'ledger-verify' },
      { code: 'DISK_FAILED', reason: 'disk' },
    ];
    apply({ type: 'gatewayStatus', id: 'g1', status: { ...status('g1'), stores, problems } });
    apply({ type: 'gatewayStatus', id: 'g2', status: undefined });
    expect(overview().words.slice(0, 2)).toEqual(['Gateway g2 is down', 'Gateway g1 is unhealthy: repair']);
    apply({ type: 'brokerConnection', id: 'b2', up: false });
    expect(overview().words).toEqual([
      'shed (node-2) is down',
      'Gateway g1 is unhealthy: audit log',
      'Gateway g1 is unhealthy: disk',
    ]);
    apply({ type: 'gatewayStatus', id: 'g1', status: { ...status('g1'), stores: [...stores, stores[1]!] } });
    expect(overview().words).toEqual(['shed (node-2) is down', 'Gateway g1 cannot write to 2 of its stores']);
  });

  it('only counts an invalid health report', () => {
    const { say, overview } = modelWithClock();
    say('b1', 'health', '{"kind":"broker"}');
    expect(overview()).toMatchObject({ unreadable: 1, brokers: [{ health: null }, {}] });
  });

  it('keeps the newest hundred dead letters and keeps counting', () => {
    const { say, overview } = modelWithClock();
    for (let index = 0; index < 103; index++) {
      const payload = Buffer.from(`no\u0000 ${index}`);
      const fields = { code: 'READING_NOT_JSON', reason: 'no', topic: 't', atMs: index, by: 'g1' };
      say('d1', 'deadletter', deadLetter({ ...fields, payload }));
    }
    const { total, newest } = overview().deadLetters;
    expect({ total, length: newest.length }).toEqual({ total: 103, length: 100 });
    expect(newest[0]?.preview).toBe('no· 102');
  });
});

describe('mesh time', () => {
  it('is absent while no gateway responds', () => {
    const { overview } = modelWithClock();
    expect(overview().time).toBeNull();
  });

  it('is reported by the responding gateways, with the master and its reference', () => {
    const { apply, overview } = modelWithClock();
    const members = [memberStatus('g1')];
    const master = clockStatus({ master: 'g2', members, reference: NTP_REFERENCE });
    apply({ type: 'gatewayStatus', id: 'g1', status: { ...status('g1'), time: clockStatus({ master: 'g2' }) } });
    apply({ type: 'gatewayStatus', id: 'g2', status: { ...status('g2'), time: master } });
    expect(overview().time).toMatchObject({
      master: { id: 'g2', term: 7, round: 1_204 },
      reference: { kind: 'ntp', servers: [{ status: 'selected' }, { status: 'unreachable' }] },
      rows: [
        { id: 'g1', isMaster: false, behindMs: 0.012 },
        { id: 'g2', isMaster: true },
      ],
      faults: [],
    });
    // An offline gateway's last clock status is discarded.
    apply({ type: 'gatewayStatus', id: 'g2', status: undefined });
    expect(overview().time).toMatchObject({ master: null, reference: null, rows: [{ id: 'g1' }] });
  });

  it('is bad when a clock is alarmed, and a warning when one is not synchronised', () => {
    const { apply, overview } = modelWithClock();
    apply({ type: 'gatewayStatus', id: 'g1', status: { ...status('g1'), time: unsynchronised() } });
    expect(overview()).toMatchObject({ tone: 'warn', words: ["g1's clock is not synchronized"] });
    const alarmed = clockStatus({ isAlarmed: true, uncertaintyMs: 80 });
    apply({ type: 'gatewayStatus', id: 'g2', status: { ...status('g2'), time: alarmed } });
    expect(overview().tone).toBe('bad');
    expect(overview().words[0]).toBe("g2's clock may be off by up to 80 ms; the limit is 50 ms");
  });
});
