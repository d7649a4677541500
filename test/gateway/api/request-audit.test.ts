import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { FastifyRequest } from 'fastify';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { createSigningKey } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { RequestAudit } from '../../../gateway/api/index.ts';
import {
  addAuditAuthor,
  auditedTransaction,
  auditLogLines,
  beginAuditLog,
} from '../../../gateway/cluster/audit-log/index.ts';
import { MemoryCoordinator, MemoryStore } from '../../support/memory-coordinator.ts';

const requestOf = (operation: object, headers = {}) =>
  ({ headers, identity: { username: 'ada' }, routeOptions: { config: { operation } } }) as FastifyRequest;
const OFFLINE = { get: () => Promise.reject(new LatticeError('COORDINATION_UNAVAILABLE', 'No quorum.')) };

async function open() {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-audit-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [clock, author] = [new VirtualClock(), { name: 'gateway-1', key: createSigningKey() }];
  const group = new MemoryCoordinator(new MemoryStore(clock));
  await beginAuditLog({ group, clock, author });
  const logged: string[] = [];
  const start = async (coordinator: object) => {
    const parts = { agreement: { coordinator } as never, clock, author };
    const audit = new RequestAudit(
      parts,
      join(folder, 'audit-pending.json'),
      pino({}, { write: (line) => logged.push(line) }),
    );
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
  /** Writes an entry as the user's command does, and returns the header that names it. */
  const enter = async (act: string, details: Record<string, string>) => {
    const ada = { name: 'ada', key: createSigningKey() };
    await addAuditAuthor({ group, clock, author }, ada.name, ada.key.publicKey);
    const own = await auditedTransaction({ group, clock, author: ada }, { act, details });
    return { 'lattice-entry': String(own.succeeded && own.entry.sequence) };
  };
  return { group, start, entries, deferring, enter, logged };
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

it('logs why an entry is deferred', async () => {
  const { deferring, logged } = await open();
  await deferring();
  expect(logged).toEqual([expect.stringContaining('No quorum.')]);
});

it('refuses an event while too many of its entries wait, unless staff may cause it', async () => {
  const audit = await (await open()).deferring();
  for (const act of ['device.password', 'device.switch'])
    await Promise.all(Array.from({ length: 1_000 }, () => audit.record({ act, details: {} })));
  await expect(audit.begin(requestOf({ audit: 'device.password' }), {})).rejects.toThrow('Too many');
  await audit.begin(requestOf({ audit: 'device.switch', staff: true }), {});
  // This one restores the quorum.
  await audit.begin(requestOf({ audit: 'node.remove' }), {});
});

it("accepts a caller's own entry for one request only", async () => {
  const { group, start, entries, enter } = await open();
  const [audit, request] = [await start(group), requestOf({ audit: 'job.run' }, await enter('job.run', {}))];
  for (const name of ['first', 'second']) await audit.begin(request, { name });
  expect((await entries()).slice(2)).toMatchObject([{ details: { name: 'second', by: 'ada' } }]);
});

it("accepts no caller's own entry for an admin operation", async () => {
  const { group, start, entries, enter } = await open();
  const [audit, header] = [await start(group), await enter('device.password', { device: 'lamp' })];
  const request = requestOf({ audit: 'device.password', access: 'admin' }, header);
  for (const device of ['pump', 'lamp']) await audit.begin(request, { device });
  expect((await entries()).slice(2)).toMatchObject(
    ['pump', 'lamp'].map((device) => ({ details: { device, by: 'ada' } })),
  );
});
