import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { verifyAuditLogBytes, verifyAuditLogFile } from '../../../../cli/commands/audit/ndjson.ts';
import { signEntry } from '../../../../core/auth/audit/entry.ts';
import { auditLogError, type Trust } from '../../../../core/auth/audit/verify.ts';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import {
  type AuditEntry,
  type AuditLogOptions,
  addAuditAuthor,
  auditedTransaction,
  auditLogLines,
  beginAuditLog,
  checkedAppend,
  revokeAuditAuthor,
} from '../../../../gateway/cluster/audit-log/index.ts';
import type { Transaction } from '../../../../gateway/cluster/coordination/index.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';
import { verifyAuditLog, verifyAuditLogOf } from './verify.ts';

// Memoize signature checks, which repeat for every mutated byte.
vi.mock('../../../../core/auth/signing-key.ts', async (importOriginal) => {
  const real = await importOriginal<typeof import('../../../../core/auth/signing-key.ts')>();
  const answers = new Map<string, boolean>();
  const isSignedBy = (...asked: [string, string, string]): boolean => {
    const question = asked.join('|');
    const answer = answers.get(question) ?? real.isSignedBy(...asked);
    answers.set(question, answer);
    return answer;
  };
  return { ...real, isSignedBy };
});

const ROOT = { name: 'root', key: createSigningKey() };
const ANNA = { name: 'anna', key: createSigningKey() };
const TRUST: Trust = { rootKey: ROOT.key.publicKey };

function site() {
  const store = new MemorySite();
  const group = memoryCoordinator(store);
  const options: AuditLogOptions = { group, clock: new VirtualClock(1_700_000_000_000.25), author: ROOT };
  return { store, group, options, anna: { ...options, author: ANNA } };
}

/** An audit log with two authors. */
async function written(count = 20) {
  const made = site();
  await beginAuditLog(made.options);
  await addAuditAuthor(made.options, ANNA.name, ANNA.key.publicKey);
  for (let i = 3; i <= count; i++) {
    const by = i % 2 === 0 ? made.options : made.anna;
    await auditedTransaction(by, { act: 'config.set', details: { key: `k${i}`, note: 'grün', value: i / 3 } });
  }
  const lines: string[] = [];
  for await (const line of auditLogLines(made.group)) lines.push(line);
  return { ...made, lines, entries: lines.map((line) => JSON.parse(line) as AuditEntry) };
}

/** Captures the transaction that appends an entry. */
async function appended(): Promise<Transaction> {
  const { options, group } = site();
  const asked: Transaction[] = [];
  const transaction = (one: Transaction) => {
    asked.push(one);
    return group.transaction(one);
  };
  await beginAuditLog(options);
  await auditedTransaction({ ...options, group: { ...group, transaction } }, { act: 'set', details: { a: 1 } });
  return asked[0]!;
}

async function* inOne(bytes: Uint8Array): AsyncIterable<Uint8Array> {
  yield bytes;
}

describe('an audit log', () => {
  it('verifies in the cluster, as entries and as a file', async () => {
    const { group, lines, entries } = await written();
    const whole = { ok: true, count: 20, headHash: entries.at(-1)!.hash };
    expect(await verifyAuditLogOf(group, TRUST)).toEqual(whole);
    expect(verifyAuditLog(entries, TRUST)).toEqual(whole);
    expect(entries.every(({ atMs }) => Number.isInteger(atMs))).toBe(true);
    const folder = await mkdtemp(join(tmpdir(), 'ledger-'));
    try {
      const file = join(folder, 'audit.ndjson');
      await writeFile(file, lines.map((line) => `${line}\n`).join(''));
      expect(await verifyAuditLogFile(file, { ...TRUST, headHash: whole.headHash })).toEqual(whole);
      await expect(verifyAuditLogFile(join(folder, 'none'), TRUST)).rejects.toMatchObject({ code: 'DATA_UNUSABLE' });
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  it('detects any changed byte, and names the first bad entry [full]', async () => {
    const { lines } = await written(8);
    const bytes = Buffer.from(lines.map((line) => `${line}\n`).join(''));
    const random = seededRandom('flip');
    let place = 1;
    for (let i = 0; i < bytes.length; i++) {
      const was = bytes[i]!;
      bytes[i] = was ^ (1 << random.below(8));
      const verdict = await verifyAuditLogBytes(inOne(bytes), TRUST);
      expect(verdict, `byte ${i} became ${bytes[i]}`).toMatchObject({ ok: false, count: place - 1, bad: { place } });
      bytes[i] = was;
      if (was === 0x0a) place++;
    }
    expect(place).toBe(9);
  });

  it('detects a changed byte regardless of chunking', async () => {
    const { lines } = await written();
    const bytes = Buffer.from(lines.map((line) => `${line}\n`).join(''));
    async function* bytewise(): AsyncIterable<Uint8Array> {
      for (let i = 0; i < bytes.length; i += 7) yield bytes.subarray(i, i + 7);
    }
    expect(await verifyAuditLogBytes(bytewise(), TRUST)).toMatchObject({ ok: true, count: 20 });
    expect(await verifyAuditLogBytes(inOne(bytes.subarray(0, -1)), TRUST)).toMatchObject({ bad: { place: 20 } });
  });

  it('detects an added __proto__ property, which parsers omit', async () => {
    const { lines } = await written();
    for (const text of ['"details":{', '"details":{"__proto__":{"by":"eve"},']) {
      const changed = lines.with(4, lines[4]!.replace('"details":{', text));
      const verdict = await verifyAuditLogBytes(inOne(Buffer.from(`${changed.join('\n')}\n`)), TRUST);
      expect(verdict).toMatchObject(text === '"details":{' ? { ok: true } : { bad: { place: 5, reason: 'hash' } });
    }
  });

  it('rejects an external append with such a property', async () => {
    const append = await appended();
    expect(checkedAppend(append).success).toEqual(append.success);
    const [entry, ...others] = append.success;
    const value = (entry as { value: string }).value.replace('"details":{', '"details":{"__proto__":"eve",');
    const changed = { ...append, success: [{ ...entry, value } as typeof entry & object, ...others] };
    expect(() => checkedAppend(changed)).toThrow('Invalid audit log entry');
  });

  it('rejects an external entry attached to a lease', async () => {
    const append = await appended();
    const [entry, ...others] = append.success;
    const leased = { ...entry, leaseId: '1' } as typeof entry & object;
    expect(() => checkedAppend({ ...append, success: [leased, ...others] })).toThrow('unexpected operations');
  });

  it('detects truncation when the newest hash is known', async () => {
    const { entries } = await written();
    const cut = entries.slice(0, 15);
    expect(verifyAuditLog(cut, TRUST)).toMatchObject({ ok: true, count: 15 });
    const verdict = verifyAuditLog(cut, { ...TRUST, headHash: entries.at(-1)!.hash });
    expect(verdict).toMatchObject({ ok: false, count: 15, bad: { place: 16, reason: 'head' } });
    expect(verifyAuditLog([], TRUST)).toMatchObject({ ok: false, bad: { place: 1, reason: 'genesis' } });
  });

  it('detects omitted, duplicated and moved entries', async () => {
    const { entries } = await written();
    expect(verifyAuditLog(entries.toSpliced(6, 1), TRUST)).toMatchObject({ bad: { place: 7, reason: 'gap' } });
    expect(verifyAuditLog(entries.toSpliced(6, 0, entries[5]!), TRUST)).toMatchObject({
      bad: { place: 7, reason: 'order' },
    });
    const moved = entries.with(6, entries[7]!).with(7, entries[6]!);
    expect(verifyAuditLog(moved, TRUST)).toMatchObject({ bad: { place: 7, reason: 'gap' } });
  });

  it('detects a wrong root, an unknown author and a forged signature, and names the entry', async () => {
    const { entries } = await written();
    const other = createSigningKey();
    expect(verifyAuditLog(entries, { rootKey: other.publicKey })).toMatchObject({ bad: { place: 1 } });
    const { hash: _, signature: __, ...last } = entries.at(-1)!;
    const forged = verifyAuditLog([...entries.slice(0, 19), signEntry(last, other)], TRUST);
    expect(forged).toMatchObject({ ok: false, count: 19, bad: { place: 20, reason: 'signature' } });
    const stranger = signEntry({ ...last, author: 'eve' }, other);
    expect(verifyAuditLog([...entries.slice(0, 19), stranger], TRUST)).toMatchObject({
      bad: { place: 20, reason: 'unknown-author' },
    });
    const error = auditLogError(forged as never);
    expect(error).toMatchObject({ code: 'LEDGER_INVALID', message: expect.stringContaining('Entry 20') });
  });

  it('refuses a revoked author, and detects its entries', async () => {
    const { options, anna, group, entries } = await written();
    expect(await revokeAuditAuthor(options, 'anna')).toMatchObject({ succeeded: true });
    expect(await revokeAuditAuthor(options, 'anna')).toEqual({ succeeded: false });
    expect(await revokeAuditAuthor(options, 'nobody')).toEqual({ succeeded: false });
    await expect(auditedTransaction(anna, { act: 'late', details: {} })).rejects.toMatchObject({
      code: 'COORDINATION_REJECTED',
    });
    expect(await verifyAuditLogOf(group, TRUST)).toMatchObject({ ok: true, count: 21 });
    const all: AuditEntry[] = [...entries];
    for await (const line of auditLogLines(group, 21)) all.push(JSON.parse(line));
    const previousHash = all.at(-1)!.hash;
    const late = { sequence: 22, atMs: 0, author: 'anna', act: 'late', details: {}, previousHash };
    expect(verifyAuditLog([...all, signEntry(late, ANNA.key)], TRUST)).toMatchObject({
      bad: { place: 22, reason: 'revoked-author' },
    });
  });
});

describe('appending', () => {
  it('never forks the chain when many append at once', async () => {
    const store = new MemorySite();
    const random = seededRandom('appenders');
    const group = memoryCoordinator(store, async () => {
      for (let turns = random.below(6); turns > 0; turns--) await Promise.resolve();
    });
    const options: AuditLogOptions = { group, clock: new VirtualClock(1_700_000_000_000.25), author: ROOT };
    await Promise.all([beginAuditLog(options), beginAuditLog(options)]);
    const acts = Array.from({ length: 40 }, (_, i) =>
      auditedTransaction(
        options,
        { act: 'set', details: { i } },
        { operations: [{ op: 'put', key: `k${i}`, value: '' }] },
      ),
    );
    const entered = (await Promise.all(acts)).map((one) => (one.succeeded ? one.entry.sequence : 0));
    expect([...entered].sort((a, b) => a - b)).toEqual(Array.from({ length: 40 }, (_, i) => i + 2));
    expect(await verifyAuditLogOf(group, TRUST)).toMatchObject({ ok: true, count: 41 });
    expect(store.range({ prefix: 'k' })).toHaveLength(40);
  });

  it('records an operation once if the response was lost', async () => {
    const { store, options } = site();
    await beginAuditLog(options);
    let lost = 3;
    const plain = memoryCoordinator(store);
    const lossy: AuditLogOptions['group'] = {
      get: plain.get,
      transaction: async (transaction) => {
        const result = await plain.transaction(transaction);
        if (lost-- > 0) throw new LatticeError('COORDINATION_TIMEOUT', 'no answer');
        return result;
      },
    };
    const guarded = {
      compare: [{ key: 'k', target: 'version', op: '=', value: 0 } as const],
      operations: [{ op: 'put', key: 'k', value: 'v' } as const],
    };
    const result = await auditedTransaction({ ...options, group: lossy }, { act: 'set', details: {} }, guarded);
    expect(result).toMatchObject({ succeeded: true, entry: { sequence: 2 } });
    expect(store.keys.get('k')?.version).toBe(1);
    expect(await verifyAuditLogOf(plain, TRUST)).toMatchObject({ ok: true, count: 2 });
  });

  it('records nothing when a comparison fails', async () => {
    const { store, group, options } = site();
    await beginAuditLog(options);
    const compare = [{ key: 'k', target: 'version', op: '>', value: 0 } as const];
    const operations = [{ op: 'put', key: 'other', value: 'v' } as const];
    const result = await auditedTransaction(options, { act: 'set', details: {} }, { compare, operations });
    expect(result).toEqual({ succeeded: false });
    expect(store.keys.has('other')).toBe(false);
    expect(await verifyAuditLogOf(group, TRUST)).toMatchObject({ ok: true, count: 1 });
  });

  it('refuses a missing audit log, unknown authors and invalid events', async () => {
    const { options, anna } = site();
    const rejected = { code: 'COORDINATION_REJECTED' };
    await expect(auditedTransaction(options, { act: 'set', details: {} })).rejects.toMatchObject(rejected);
    await beginAuditLog(options);
    await expect(auditedTransaction(anna, { act: 'set', details: {} })).rejects.toMatchObject(rejected);
    for (const act of ['', 'ledger.genesis', 'ledger.author.add', 'ledger.author.revoke']) {
      await expect(auditedTransaction(options, { act, details: {} }), act).rejects.toMatchObject(rejected);
    }
    const large = { act: 'set', details: { text: 'x'.repeat(70_000) } };
    await expect(auditedTransaction(options, large)).rejects.toMatchObject(rejected);
    await expect(addAuditAuthor(options, 'eve', 'no key')).rejects.toMatchObject(rejected);
    await expect(beginAuditLog(anna)).rejects.toMatchObject({ code: 'LEDGER_INVALID' });
  });
});
