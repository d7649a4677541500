import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import pino from 'pino';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { refidOfText } from '../../../../gateway/clock-sync/ntp/refid.ts';
import {
  NtpReference,
  type NtpReferenceOptions,
  ntpReferenceSchema,
  type ReferenceSample,
  type ServerState,
} from '../../../../gateway/clock-sync/reference/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { freePort } from '../../../support/free-port.ts';
import { skipWithoutIpv6 } from '../../../support/ipv6.ts';
import { SteppedClock } from '../../../support/stepped-clock.ts';
import { FakeServer, TRUE_OFFSET_MS } from './fake-server.ts';

/** The clock of the fake servers and the NTP reference. With it, a reply is read before the next poll is due, even after a stall. */
let steppedClock: SteppedClock;
beforeEach(() => {
  steppedClock = new SteppedClock();
});

const closers: (() => Promise<void>)[] = [];
afterEach(async () => {
  await Promise.all(closers.splice(0).map((close) => close()));
});

async function fakeServer(options: Parameters<typeof FakeServer.open>[1] = {}): Promise<FakeServer> {
  const server = await FakeServer.open(steppedClock, options);
  closers.push(() => server.close());
  return server;
}

type Setting = Partial<NtpReferenceOptions['config']> &
  Pick<Partial<NtpReferenceOptions>, 'resolve' | 'clock'> & { host?: string };

/** Starts a reference that polls these ports frequently. */
async function follow(
  ports: readonly number[],
  { resolve, clock = steppedClock, host = '127.0.0.1', ...config }: Setting = {},
) {
  const { kind: _, ...defaults } = ntpReferenceSchema.parse({
    kind: 'ntp',
    servers: ports.map((port) => ({ host, port })),
  });
  const warnings: { code: string; reason: string }[] = [];
  const reference = new NtpReference({
    config: { ...defaults, burstSpacingMs: 20, pollMs: 40, ...config },
    clock,
    random: seededRandom(1),
    log: pino({ level: 'warn' }, { write: (line: string) => warnings.push(JSON.parse(line)) }),
    backoff: { firstMs: 20, lastMs: 40 },
    ...(resolve !== undefined && { resolve }),
  });
  const samples: ReferenceSample[] = [];
  reference.onSample((sample) => samples.push(sample));
  await reference.start();
  closers.push(() => reference.stop());
  const server = (port: number): ServerState | undefined =>
    reference.state().servers.find(({ name }) => name.endsWith(`:${port}`));
  const sampled = (count = 1) => eventually(() => expect(samples.length).toBeGreaterThanOrEqual(count));
  return { reference, samples, sampled, server, warnings };
}

function errorMs({ atMonotonicMs, utcMs }: ReferenceSample): number {
  return Math.abs(utcMs - atMonotonicMs - TRUE_OFFSET_MS);
}

describe('one NTP server', () => {
  it('is followed as it is', async () => {
    const { port } = await fakeServer();
    const { reference, samples, sampled, server } = await follow([port]);
    await sampled(6);
    for (const sample of samples) expect(errorMs(sample)).toBeLessThanOrEqual(sample.uncertaintyMs);
    expect(samples[0]?.source).toBe(`ntp 127.0.0.1:${port}`);
    expect(reference.state()).toMatchObject({ kind: 'ntp', stratum: 2, lastSample: samples.at(-1), rejected: {} });
    expect(reference.state()).not.toHaveProperty('fault');
    expect(server(port)).toMatchObject({
      address: `127.0.0.1:${port}`,
      status: 'selected',
      stratum: 2,
      refid: '127.0.0.1',
      offsetMs: 0,
      pollMs: 40,
    });
    expect(server(port)?.reach).toBeGreaterThan(0b1111);
    const state = reference.state();
    expect(JSON.parse(JSON.stringify(state))).toEqual(state);
  });

  it('may have a name, and an address of IPv6', async (context) => {
    skipWithoutIpv6(context);
    const { port } = await fakeServer({ host: '::1' });
    const asked: string[] = [];
    const resolve = async (host: string) => {
      asked.push(host);
      return { address: '::1', family: 6 };
    };
    const { sampled, server } = await follow([port], { host: 'ntp.example', resolve });
    await sampled();
    expect(asked).toEqual(['ntp.example']);
    expect(server(port)).toMatchObject({ name: `ntp.example:${port}`, address: `[::1]:${port}`, status: 'selected' });
  });

  it('is found again after its name could not be resolved', async () => {
    const { port } = await fakeServer();
    let attempts = 0;
    const resolve = async () => {
      attempts += 1;
      if (attempts < 3) throw new Error('getaddrinfo EAI_AGAIN ntp.example');
      return { address: '127.0.0.1', family: 4 };
    };
    const { sampled, warnings } = await follow([port], { host: 'ntp.example', resolve });
    await sampled();
    expect(attempts).toBe(3);
    expect(warnings).toMatchObject([{ code: 'TIME_REFERENCE_UNREACHABLE' }]);
    expect(warnings[0]?.reason).toContain(`ntp.example:${port}: getaddrinfo EAI_AGAIN`);
  });

  it('is found again when it starts late', async () => {
    const port = await freePort();
    const { reference, samples, sampled, server, warnings } = await follow([port]);
    await eventually(() => expect(server(port)?.trouble).toContain('ECONNREFUSED'));
    expect(server(port)?.status).toBe('unreachable');
    expect(reference.state().fault).toMatchObject({
      code: 'TIME_REFERENCE_UNREACHABLE',
      detail: expect.stringContaining(`127.0.0.1:${port}: `),
    });
    expect(samples).toEqual([]);
    await fakeServer({ port });
    await sampled();
    expect(server(port)).toMatchObject({ status: 'selected' });
    expect(server(port)).not.toHaveProperty('trouble');
    expect(reference.state()).not.toHaveProperty('fault');
    expect(warnings.map(({ code }) => code)).toEqual(['TIME_REFERENCE_UNREACHABLE']);
  });

  it('that goes silent is re-resolved, in case it has moved', async () => {
    const first = await fakeServer();
    let host = '127.0.0.1';
    const resolve = async () => ({ address: host, family: 4 });
    const { sampled, samples, server } = await follow([first.port], { host: 'ntp.example', resolve });
    await sampled();
    const moved = await fakeServer({ port: first.port, host: '127.0.0.2' });
    host = '127.0.0.2';
    first.answer = () => [];
    await eventually(() => expect(moved.requests.length).toBeGreaterThan(0));
    await sampled(samples.length + 1);
    expect(server(first.port)?.address).toBe(`127.0.0.2:${first.port}`);
  });

  it.each([
    ['unsynchronised', { leap: 3 }],
    ['stratumUnsynchronised', { stratum: 16 }],
    ['zeroTransmit', { transmit: 0n }],
    ['rootDistanceTooLarge', { rootDispersionMs: 2_000 }],
  ])('whose responses are %s is rejected and reported', async (reason, change) => {
    const fake = await fakeServer();
    fake.answer = () => [change];
    const { reference, samples, server } = await follow([fake.port]);
    await eventually(() => expect(server(fake.port)).toMatchObject({ status: 'refused', trouble: reason }));
    expect(reference.state().fault?.detail).toContain(reason);
    expect(reference.state().rejected[reason]).toBeGreaterThan(0);
    expect(samples).toEqual([]);
  });
});

describe('invalid responses', () => {
  it('are counted by reason and ignored, before and after the valid one', async () => {
    const fake = await fakeServer();
    const liar = { receive: 1n << 63n, transmit: 1n << 63n };
    fake.answer = (request) => [
      { origin: 77n, ...liar },
      { mode: 3, ...liar },
      { version: 3, ...liar },
      Buffer.from('no packet'),
      {},
      { ...liar },
      { origin: request.transmit ^ 1n, ...liar },
    ];
    const { reference, samples, sampled } = await follow([fake.port]);
    await sampled(5);
    for (const sample of samples) expect(errorMs(sample)).toBeLessThanOrEqual(sample.uncertaintyMs);
    const { rejected } = reference.state();
    for (const reason of ['bogusOrigin', 'wrongMode', 'wrongVersion', 'tooShort', 'replay', 'unsolicited']) {
      expect(rejected[reason], reason).toBeGreaterThan(0);
    }
  });

  it('from another port are never received, even with the right nonce', async () => {
    const fake = await fakeServer();
    const stranger = createSocket('udp4');
    stranger.bind(0, '127.0.0.1');
    await once(stranger, 'listening');
    closers.push(async () => void stranger.close());
    let forged = 0;
    fake.answer = (request, from) => {
      const forgery = fake.reply(request, { receive: 1n << 63n, transmit: 1n << 63n });
      stranger.send(forgery, from.port, from.address, () => {
        forged += 1;
        fake.send(fake.reply(request), from);
      });
      return [];
    };
    const { reference, samples, sampled } = await follow([fake.port]);
    await sampled(3);
    expect(forged).toBeGreaterThanOrEqual(3);
    for (const sample of samples) expect(errorMs(sample)).toBeLessThanOrEqual(sample.uncertaintyMs);
    expect(reference.state().rejected).toEqual({});
  });
});

describe("a kiss-o'-death", () => {
  it('of DENY stops all polling of the server', async () => {
    const fake = await fakeServer();
    fake.answer = () => [{ stratum: 0, leap: 3, refid: refidOfText('DENY') }];
    const other = await fakeServer();
    const { sampled, samples, server, warnings } = await follow([fake.port, other.port]);
    await sampled(8);
    expect(fake.requests).toHaveLength(1);
    expect(server(fake.port)).toMatchObject({ status: 'kiss', kissCode: 'DENY', rejected: { kissDeny: 1 } });
    expect(warnings).toMatchObject([
      { code: 'TIME_SERVER_REFUSES', reason: `127.0.0.1:${fake.port} sent kiss-o'-death DENY.` },
    ]);
    expect(samples.at(-1)?.source).toBe(`ntp 127.0.0.1:${other.port}`);
  });

  it('of RATE halves the poll rate each time', async () => {
    const fake = await fakeServer();
    fake.answer = () => (fake.requests.length <= 2 ? [{ stratum: 0, leap: 3, refid: refidOfText('RATE') }] : [{}]);
    const { sampled, server } = await follow([fake.port], { pollMs: 40 });
    await eventually(() => expect(server(fake.port)).toMatchObject({ status: 'kiss', kissCode: 'RATE' }));
    await sampled();
    expect(server(fake.port)).toMatchObject({ status: 'selected', pollMs: 160, rejected: { kissRate: 2 } });
  });

  it('of RATE applies at once, to the next request', async () => {
    const fake = await fakeServer();
    fake.answer = () => [{ stratum: 0, leap: 3, refid: refidOfText('RATE') }];
    const clock = new VirtualClock();
    const { server } = await follow([fake.port], { clock, burstSpacingMs: 250, pollMs: 60_000 });
    await eventually(() => expect(server(fake.port)?.kissCode).toBe('RATE'));
    expect(clock.nextDueMs()).toBe(120_000);
  });
});

describe('several NTP servers', () => {
  it('outvote and name the falseticker', async () => {
    const honest = [await fakeServer(), await fakeServer()];
    const liar = await fakeServer({ aheadMs: 250 });
    const ports = [liar.port, ...honest.map(({ port }) => port)];
    const { samples, sampled, server, warnings } = await follow(ports);
    await sampled(6);
    for (const sample of samples) expect(errorMs(sample)).toBeLessThanOrEqual(sample.uncertaintyMs);
    expect(server(liar.port)?.status).toBe('falseticker');
    await eventually(() => expect(Math.abs((server(liar.port)?.offsetMs ?? 0) - 250)).toBeLessThan(25));
    for (const { port } of honest) expect(server(port)).toMatchObject({ status: 'selected' });
    expect(samples.at(-1)?.source).not.toContain(String(liar.port));
    expect(warnings).toMatchObject([
      { code: 'TIME_SERVER_WRONG', reason: `127.0.0.1:${liar.port} disagrees with the other time servers.` },
    ]);
  });

  it('are all awaited, since the first to respond may be a falseticker', async () => {
    const liar = await fakeServer({ aheadMs: 250 });
    const slow = [await fakeServer(), await fakeServer()];
    for (const server of slow) server.answer = () => [];
    const ports = [liar.port, ...slow.map(({ port }) => port)];
    const { samples, sampled, server } = await follow(ports, { burstPackets: 8, burstSpacingMs: 50 });
    await eventually(() => expect(liar.requests.length).toBeGreaterThanOrEqual(3));
    expect(samples).toEqual([]);
    expect(ports.map((port) => server(port)?.status)).toEqual(['undecided', 'starting', 'starting']);
    for (const server of slow) server.answer = () => [{}];
    await sampled();
    for (const sample of samples) expect(errorMs(sample)).toBeLessThanOrEqual(sample.uncertaintyMs);
  });

  it('are not followed if two disagree, and the difference is reported', async () => {
    const [one, other] = [await fakeServer(), await fakeServer({ aheadMs: 250 })];
    const { reference, samples, server, warnings } = await follow([one.port, other.port]);
    await eventually(() => expect(reference.state().fault?.code).toBe('TIME_REFERENCE_DISAGREEMENT'));
    await eventually(() => expect(one.requests.length).toBeGreaterThan(6));
    expect(samples).toEqual([]);
    expect(reference.state().fault?.detail).toMatch(
      new RegExp(`127.0.0.1:${one.port} is 0.000 ± .* ms, 127.0.0.1:${other.port} is 2\\d\\d\\.\\d+ ± .* ms`),
    );
    expect(reference.state()).not.toHaveProperty('stratum');
    for (const { port } of [one, other]) expect(server(port)?.status).toBe('undecided');
    expect(warnings.map(({ code }) => code)).toEqual(['TIME_REFERENCE_DISAGREEMENT']);
    // Once the wrong server is fixed, its old samples conflict with the new ones and are discarded.
    other.aheadMs = 0;
    await eventually(() => expect(samples.length).toBeGreaterThan(0));
    for (const sample of samples) expect(errorMs(sample)).toBeLessThanOrEqual(sample.uncertaintyMs);
  });

  it('are followed only while the required minimum is usable', async () => {
    const servers = [await fakeServer(), await fakeServer()];
    servers[1]!.answer = () => [];
    const ports = servers.map(({ port }) => port);
    const { reference, samples, sampled } = await follow(ports, { serversMin: 2 });
    await eventually(() =>
      expect(reference.state().fault?.detail).toMatch(/^1 of 2 time servers are usable, 2 required/),
    );
    expect(samples).toEqual([]);
    servers[1]!.answer = () => [{}];
    await sampled();
    expect(reference.state()).not.toHaveProperty('fault');
  });

  it('are not followed if only one of three is usable, since it may be a falseticker', async () => {
    const liar = await fakeServer({ aheadMs: 250 });
    const silent = [await fakeServer(), await fakeServer()];
    for (const server of silent) server.answer = () => [];
    const { reference, samples } = await follow([liar.port, ...silent.map(({ port }) => port)]);
    await eventually(() =>
      expect(reference.state().fault?.detail).toMatch(/^1 of 3 time servers are usable, 2 required/),
    );
    expect(samples).toEqual([]);
  });
});

describe('a reference that was stopped', () => {
  it('stops polling, and can be stopped twice', async () => {
    const fake = await fakeServer();
    const { reference, samples, sampled } = await follow([fake.port]);
    await sampled(2);
    await reference.stop();
    await reference.stop();
    // A second reference with the same poll rate paces the test. By its first sample, the first one's requests have all arrived.
    const { sampled: sampledByOther } = await follow([(await fakeServer()).port]);
    await sampledByOther();
    const counts = [samples.length, fake.requests.length];
    await sampledByOther(5);
    expect([samples.length, fake.requests.length]).toEqual(counts);
  });

  it('while its name was being resolved opens nothing', async () => {
    const fake = await fakeServer();
    let resolved: (value: { address: string; family: number }) => void = () => {};
    const resolve = () => new Promise<{ address: string; family: number }>((done) => (resolved = done));
    const { reference } = await follow([fake.port], { resolve });
    await reference.stop();
    resolved({ address: '127.0.0.1', family: 4 });
    const { sampled } = await follow([(await fakeServer()).port]);
    await sampled(2);
    expect(fake.requests).toEqual([]);
  });
});

describe('the configuration', () => {
  it.each([
    [{ servers: [] }],
    [{ servers: [{ host: 'a' }, { host: 'a' }] }],
    [{ servers: [{ host: 'a' }], pollMs: 3_999 }],
    [{ servers: [{ host: 'a' }], burstPackets: 9 }],
    [{ servers: [{ host: 'a', port: 0 }] }],
  ])('refuses %o', (config) => expect(ntpReferenceSchema.safeParse({ kind: 'ntp', ...config }).success).toBe(false));
});
