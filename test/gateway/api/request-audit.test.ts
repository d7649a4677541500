import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { FastifyRequest } from 'fastify';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { createSigningKey } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { VirtualClock } from '../../../core/time/index.ts';
import { RequestAudit } from '../../../gateway/api/index.ts';
import { auditLogLines, beginAuditLog } from '../../../gateway/cluster/audit-log/index.ts';
import { MemoryCoordinator, MemoryStore } from '../../support/memory-coordinator.ts';

const requestOf = (operation: object) =>
  ({ headers: {}, identity: { username: 'ada' }, routeOptions: { config: { operation } } }) as FastifyRequest;
const OFFLINE = { get: () => Promise.reject(new LatticeError('COORDINATION_UNAVAILABLE', 'No quorum.')) };

async function open() {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-audit-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [clock, author] = [new VirtualClock(), { name: 'gateway-1', key: createSigningKey() }];
  const group = new MemoryCoordinator(new MemoryStore(clock));
  await beginAuditLog({ group, clock, author });
  const start = async (coordinator: object) => {
    const parts = { agreement: { coordinator } as never, clock, author };
    const audit = new RequestAudit(parts, join(folder, 'audit-pending.json'), pino({ enabled: false }));
    onTestFinished(() => audit.stop());
    await audit.start();
    return audit;
  };
  const entries = async () => {
    const all = [];
    for await (const line of auditLogLines(group)) all.push(JSON.parse(line));
    return all.slice(1);
  };
  const deferring = async () => {
    const audit = await start(OFFLINE);
    const recorded = audit.record({ act: 'key.rotate', details: {} });
    await clock.advance(2_000);
    expect(await recorded).toBeUndefined();
    return audit;
  };
  return { group, start, entries, deferring };
}

it('appends deferred entries after a restart, in order, with the time of the request, and only once', async () => {
  const { group, start, entries, deferring } = await open();
  const offline = await deferring();
  const failing = offline.around(requestOf({ audit: 'node.remove' }), {}, () => Promise.reject(new Error('refused')));
  await expect(failing).rejects.toThrow('refused');
  await offline.stop();
  const online = await start(group);
  await expect.poll(entries).toHaveLength(3);
  await online.stop();
  await (await start(group)).record({ act: 'last', details: {} });
  expect(await entries()).toMatchObject([
    { act: 'key.rotate', details: { performedMs: expect.any(Number) } },
    { act: 'node.remove', details: { by: 'ada' } },
    { act: 'node.remove.failed', details: { by: 'ada', reason: 'refused' } },
    { act: 'last' },
  ]);
});

it('refuses requests while too many entries wait, except those that staff may make', async () => {
  const audit = await (await open()).deferring();
  await Promise.all(Array.from({ length: 999 }, () => audit.record({ act: 'device.password', details: {} })));
  await expect(audit.begin(requestOf({ audit: 'key.rotate' }), {})).rejects.toThrow('Too many');
  await audit.begin(requestOf({ audit: 'device.switch', staff: true }), {});
});
