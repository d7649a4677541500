import { codeOf } from '../../../core/errors/index.ts';
import { quoteIdentifier } from '../../../core/store-client/index.ts';
import { type Policy, readPolicies, settlePolicy } from '../policies.ts';
import type { RepairSide } from './side.ts';

/** A retention policy that two stores have, under a name on each side. */
export interface RepairPolicy {
  name: string;
  other: string;
  /** Readings are in it. */
  isDefault: boolean;
  /** As long as both of them keep points. */
  keepMs: number;
}

/** Makes the database and the policies on the other side that it lacks; one that is there stays as it is. */
export async function settlePolicies(
  from: RepairSide,
  to: RepairSide,
  { signal, isDefaultOnly = false }: { signal: AbortSignal; isDefaultOnly?: boolean },
): Promise<RepairPolicy[]> {
  const own = (await readPolicies(from, from.database, signal)).filter(({ isDefault }) => isDefault || !isDefaultOnly);
  const there = await policiesOrNone(to, signal);
  const settled: RepairPolicy[] = [];
  for (const { name, keepMs, isDefault } of own) {
    const same = there.find((policy) => (isDefault ? policy.isDefault : policy.name === name));
    if (same === undefined) await settlePolicy(to, { database: to.database, name, keepMs }, there, signal);
    settled.push({ name, other: same?.name ?? name, isDefault, keepMs: Math.min(keepMs, same?.keepMs ?? keepMs) });
  }
  return settled;
}

async function policiesOrNone(side: RepairSide, signal: AbortSignal): Promise<Policy[]> {
  const { database } = side;
  try {
    return await readPolicies(side, database, signal);
  } catch (error) {
    // `database not found`, as either engine says it.
    if (codeOf(error) !== 'QUERY_SYNTAX') throw error;
    await side.query(`CREATE DATABASE ${quoteIdentifier(database)}`, signal);
    return readPolicies(side, database, signal);
  }
}
