import { pino } from 'pino';
import { expect, test } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { beginAuditLog, HEAD_KEY } from '../../../../gateway/cluster/audit-log/index.ts';
import { NOTES_PREFIX } from '../../../../gateway/devices/desired-config/index.ts';
import { AuditNotes } from '../../../../gateway/devices/multi-site/audit-notes.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';

test("another site's note that is not a valid entry does not block the others", async () => {
  const store = new MemorySite();
  const group = memoryCoordinator(store);
  const clock = new VirtualClock();
  const author = { name: 'root', key: createSigningKey() };
  await beginAuditLog({ group, clock, author });
  const from = { site: 'plant', gateway: 'gateway-1' };
  const large = { from, changes: [{ device: 'pump', settings: { text: 'x'.repeat(100_000) } }] };
  const small = { from, changes: [{ device: 'pump', settings: { mode: 'eco' } }] };
  const success = Object.entries({ a: large, b: small }).map(
    ([id, note]) => ({ op: 'put', key: `${NOTES_PREFIX}${id}`, value: JSON.stringify(note) }) as const,
  );
  await group.transaction({ compare: [], success, failure: [] });
  const notes = new AuditNotes({ group, author, clock, log: pino({ level: 'silent' }) });
  notes.start();
  for (let looks = 0; looks < 3; looks++) {
    clock.advance(1_000);
    await new Promise(setImmediate);
  }
  await notes.stop();
  expect(store.range({ prefix: NOTES_PREFIX })).toEqual([]);
  expect(JSON.parse(store.keys.get(HEAD_KEY)!.value)).toMatchObject({ sequence: 2 });
});
