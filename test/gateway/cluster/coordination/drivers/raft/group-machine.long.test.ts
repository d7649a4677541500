import { beforeEach, describe, expect, test } from 'vitest';
import { GroupMachine } from '../../../../../../gateway/cluster/coordination/drivers/log/index.ts';
import {
  type Command,
  type CommandResult,
  CoordinationMachine,
  encodeRequest,
  STATE_LIMITS,
} from '../../../../../../gateway/cluster/coordination/state/index.ts';
import { sweep } from '../../../../../support/tier.ts';

const LEASE = { type: 'lease-grant', leaseId: 'l', ttlMs: 1_000 } as const;
const RENEWAL = { type: 'lease-renew', leaseId: 'l' } as const;

let machine: GroupMachine;
let index: number;
let sequence: number;

beforeEach(() => {
  machine = new GroupMachine({ client: 'leader-a' });
  index = 0;
  sequence = 0;
});

function applyBytes(bytes: Uint8Array): CommandResult {
  return machine.apply(bytes, ++index).answer as CommandResult;
}

/** Applies a lease holder's command. */
function apply(command: Command): CommandResult {
  return applyBytes(encodeRequest({ id: { client: 'holder', sequence: ++sequence }, command }));
}

describe('leases managed by the leader', () => {
  test('expire with their keys one TTL after the last renewal was applied', () => {
    machine.begin(0);
    apply(LEASE);
    apply({ type: 'put', key: 'k', value: 'v', leaseId: 'l' });
    expect(machine.due(100)).toEqual([]);
    apply(RENEWAL);
    expect(machine.due(900)).toEqual([]);
    expect(machine.due(1_899)).toEqual([]);
    const [revocation] = machine.due(1_900);
    expect(applyBytes(revocation!)).toMatchObject({ type: 'lease-revoke', leaseId: 'l' });
    expect(machine.state.query({ key: 'k' }).keyValues).toEqual([]);
    expect(machine.due(9_000)).toEqual([]);
  });

  test('survive when a renewal precedes the revocation in the log', () => {
    machine.begin(0);
    apply(LEASE);
    machine.due(0);
    const [revocation] = machine.due(1_000);
    // The renewal was proposed first, but was not yet applied when the leader decided to revoke.
    expect(apply(RENEWAL)).toMatchObject({ type: 'lease-renew' });
    expect(applyBytes(revocation!)).toMatchObject({ type: 'noop' });
    expect(machine.state.lease('l')).toBeDefined();
    expect(machine.due(1_100)).toEqual([]);
    expect(machine.due(2_099)).toEqual([]);
    expect(machine.due(2_100)).toHaveLength(1);
  });

  test('are gone for a renewal that follows the revocation', () => {
    machine.begin(0);
    apply(LEASE);
    machine.due(0);
    const [revocation] = machine.due(1_000);
    applyBytes(revocation!);
    expect(apply(RENEWAL)).toMatchObject({ type: 'error', code: 'LEASE_NOT_FOUND' });
  });

  test('are revoked once, though the revocation was issued twice', () => {
    machine.begin(0);
    apply(LEASE);
    machine.due(0);
    const [first] = machine.due(1_000);
    const [second] = machine.due(2_000);
    expect(applyBytes(first!)).toMatchObject({ type: 'lease-revoke' });
    expect(applyBytes(second!)).toMatchObject({ type: 'noop' });
    expect(machine.due(9_000)).toEqual([]);
  });

  test('get their full TTL again under a new leader, and a deposed one expires none', () => {
    machine.begin(0);
    apply(LEASE);
    machine.due(0);
    machine.end();
    expect(machine.due(5_000)).toEqual([]);
    machine.begin(5_000);
    expect(machine.due(5_999)).toEqual([]);
    expect(machine.due(6_000)).toHaveLength(1);
  });
});

test('a leader compacts old history in time, and does not request it again afterwards', () => {
  machine.begin(0);
  for (let n = 0; n <= 20_001; n++) apply({ type: 'put', key: 'k', value: String(n) });
  const [compaction, ...more] = machine.due(0);
  expect(more).toEqual([]);
  applyBytes(compaction!);
  expect(machine.state.compactedRevision).toBe(machine.state.revision - 10_000);
  expect(machine.due(0)).toEqual([]);
});

describe('a leader with large values', () => {
  const MIB = 1024 * 1024;
  const LARGE = 'x'.repeat(256 * 1024);
  const SCALE = sweep(1 / 8, 1);

  beforeEach(() => {
    const storeBytesMax = SCALE * STATE_LIMITS.storeBytesMax;
    Object.assign(machine, { state: new CoordinationMachine({ ...STATE_LIMITS, storeBytesMax }) });
  });

  /** Applies the leader's due commands until none is left. */
  function lead(): void {
    for (let due = machine.due(0); due.length > 0; due = machine.due(0)) for (const command of due) applyBytes(command);
  }

  test('compacts replaced values before they fill the KV store, and keeps the newest', () => {
    machine.begin(0);
    for (let n = 0; n < SCALE * 3_000; n++) {
      expect(apply({ type: 'put', key: `k${n % 3}`, value: LARGE })).toMatchObject({ type: 'transaction' });
      lead();
    }
    expect(machine.state.bytes).toBeLessThan(20 * MIB);
    expect(machine.state.revision - machine.state.compactedRevision).toBeGreaterThan(20);
  });

  test('compacts at once even behind many small changes', () => {
    machine.begin(0);
    for (let n = 0; n < 100; n++) apply({ type: 'put', key: `large ${n}`, value: LARGE });
    for (let n = 0; n < 5_000; n++) apply({ type: 'put', key: `small ${n}`, value: '' });
    for (let n = 0; n < 100; n++) apply({ type: 'put', key: `large ${n}`, value: LARGE });
    const due = machine.due(0);
    expect(due).toHaveLength(1);
    for (const command of due) applyBytes(command);
    expect(machine.due(0)).toEqual([]);
    expect(machine.state.historyBytes).toBeLessThanOrEqual(8 * MIB);
    expect(machine.state.historyBytes).toBeGreaterThan(7 * MIB);
  });

  test('has room again once they are deleted', () => {
    machine.begin(0);
    let stored = 0;
    while (apply({ type: 'put', key: `k${stored}`, value: LARGE }).type !== 'error') stored += 1;
    lead();
    expect(apply({ type: 'put', key: 'more', value: LARGE })).toMatchObject({ type: 'error' });
    apply({ type: 'delete', range: { prefix: 'k' } });
    apply({ type: 'put', key: 'small', value: '' });
    lead();
    expect(apply({ type: 'put', key: 'more', value: LARGE })).toMatchObject({ type: 'transaction' });
    expect(stored).toBeGreaterThan(SCALE * 2_000);
    expect(machine.state.bytes).toBeLessThan(2 * MIB);
  });

  test('counts the same after a restore', () => {
    for (let n = 0; n < 50; n++) apply({ type: 'put', key: `k${n % 7}`, value: 'x'.repeat(n) });
    apply({ type: 'delete', range: { key: 'k1' } });
    const { historyBytes } = machine.state;
    const other = new GroupMachine({ client: 'other' });
    other.restore(Buffer.concat([...machine.snapshot()]));
    expect(historyBytes).toBeGreaterThan(40 * 200);
    expect(other.state.historyBytes).toBe(historyBytes);
  });
});
