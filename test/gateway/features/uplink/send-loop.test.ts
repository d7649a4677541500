import { setImmediate as turn } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { delay, VirtualClock } from '../../../../core/base/time/index.ts';
import { RequestTimeout } from '../../../../core/hub/connection.ts';
import type { Section } from '../../../../core/hub/sections.ts';
import { SendLoop } from '../../../../gateway/features/uplink/send-loop.ts';
import type { Source } from '../../../../gateway/features/uplink/source.ts';
import { SEED } from '../../../support/seed.ts';

const MINUTE_MS = 60_000;

function simulate() {
  const [clock, random] = [new VirtualClock(), seededRandom(SEED)];
  const link = { bytesPerS: 1e7, loss: 0, requests: 0, bytes: 0, refusedKind: 0 };
  async function send(sections: readonly Section[], timeoutMs = 0) {
    const bytes = sections.reduce((sum, { body }) => sum + body.length, 0);
    link.requests++;
    link.bytes += bytes;
    const takesMs = random.next() < link.loss ? Number.POSITIVE_INFINITY : 300 + (1_000 * bytes) / link.bytesPerS;
    await delay(clock, Math.min(takesMs, timeoutMs));
    if (takesMs > timeoutMs) throw new LatticeError('HUB_UNREACHABLE', 'Timeout.', { cause: new RequestTimeout() });
    return sections.map(({ kind }) =>
      kind === link.refusedKind ? new LatticeError('HUB_OVER_QUOTA', 'Full.') : Buffer.of(),
    );
  }
  const client = { send, failOver: vi.fn(), close: vi.fn() };
  const loop = new SendLoop({
    client,
    clock,
    random,
    log: { warn() {} },
    intervalMs: MINUTE_MS,
    backlogBytesPerS: 100_000,
  });
  async function run(ms: number): Promise<void> {
    let isOver = false;
    clock.setTimer(ms, () => (isOver = true));
    for (await turn(); !isOver; await turn())
      clock.advance(Math.max(1e-6, (clock.nextDueMs() as number) - clock.monotonicMs()));
  }
  const queue = (kind: number, left: number, itemBytes = 1) => ({
    kind,
    left,
    async next(bytesMax: number): ReturnType<Source['next']> {
      const bytes = Math.min(this.left, Math.max(itemBytes, bytesMax));
      if (bytes === 0) return undefined;
      return { body: Buffer.alloc(bytes), hasMore: bytes < this.left, onAck: () => (this.left -= bytes) };
    },
  });
  return { clock, link, loop, run, queue };
}

it('sends a heartbeat every four minutes, and data at once when woken', async () => {
  const { link, loop, run, queue } = simulate();
  const alerts = queue(1, 0);
  loop.start([alerts]);
  await run(58.5 * MINUTE_MS);
  expect(link.requests).toBe(15);
  alerts.left = 10;
  loop.wake();
  await run(1_000);
  expect(alerts.left).toBe(0);
});

it(`limits a backlog's rate, and keeps live data fresh when the link drops to a lossy 50 kbit/s (seed ${SEED})`, async () => {
  const { clock, link, loop, run, queue } = simulate();
  const [backlog, acks] = [queue(4, 16e6), [0]];
  loop.start([
    { kind: 3, next: async () => ({ body: Buffer.alloc(200), onAck: () => acks.push(clock.monotonicMs()) }) },
    backlog,
  ]);
  await run(MINUTE_MS);
  expect(link.bytes).toBeLessThan(6.6e6);
  Object.assign(link, { bytesPerS: 6_250, loss: 0.02 });
  await run(60 * MINUTE_MS);
  expect(backlog.left).toBe(0);
  expect(Math.max(...acks.map((atMs, at) => atMs - (acks[at - 1] ?? 0)))).toBeLessThan(2 * MINUTE_MS);
});

it('gets an item through that takes longer than the first timeouts', async () => {
  const { link, loop, run, queue } = simulate();
  const state = queue(1, 8_000, 8_000);
  link.bytesPerS = 50;
  loop.start([state]);
  await run(20 * MINUTE_MS);
  expect(state.left).toBe(0);
});

it('only probes during an outage, however often it is woken, and then recovers', async () => {
  const { link, loop, run, queue } = simulate();
  const backlog = queue(4, 1e6);
  link.loss = 1;
  loop.start([backlog]);
  for (let second = 0; second < 600; second++) await run(1_000).then(() => loop.wake());
  expect(loop.describe().state).toBe('unreachable');
  expect(link.requests).toBeLessThan(15);
  expect(link.bytes).toBeLessThan(50_000);
  link.loss = 0;
  await run(2 * MINUTE_MS);
  expect([backlog.left, loop.findings()]).toEqual([0, []]);
});

it('reports a refused or failing source, and serves the others', async () => {
  const { link, loop, run, queue } = simulate();
  const other = queue(5, 1e6);
  link.refusedKind = 4;
  loop.start([{ kind: 1, next: () => Promise.reject(new Error('Broken.')) }, queue(4, 1e9), other]);
  await run(10 * MINUTE_MS);
  expect(other.left).toBe(0);
  expect(link.bytes).toBeLessThan(1.2e6);
  expect(loop.findings().map(({ code }) => code)).toEqual(['HUB_UNREACHABLE', 'HUB_OVER_QUOTA']);
});

it('stops although a source hangs', async () => {
  const { loop, run } = simulate();
  loop.start([{ kind: 1, next: () => new Promise(() => {}) }]);
  await Promise.all([loop.stop(), run(1_000)]);
});
