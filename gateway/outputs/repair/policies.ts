import { codeOf } from '../../../core/base/errors/index.ts';
import { quoteIdentifier } from '../../../core/clients/store-client/index.ts';
import { type Policy, readPolicies, settlePolicy } from '../policies.ts';
import type { RepairSide } from './side.ts';

/** A retention policy, with its name in the source and in the target. */
export interface RepairPolicy {
  name: string;
  other: string;
  isDefault: boolean;
  /** The shorter of the two retentions. */
  keepMs: number;
}

/** Creates the database and policies that the target lacks. Existing ones are not altered. A write-only target gets only raw points. */
export async function settlePolicies(
  from: RepairSide,
  to: RepairSide | undefined,
  { signal, isDefaultOnly = false }: { signal: AbortSignal; isDefaultOnly?: boolean },
): Promise<RepairPolicy[]> {
  const own = (await readPolicies(from, from.database, signal)).filter(({ isDefault }) => isDefault || !isDefaultOnly);
  const keepMs = Number.POSITIVE_INFINITY;
  if (to === undefined)
    return own.filter(({ isDefault }) => isDefault).map((raw) => ({ ...raw, other: raw.name, keepMs }));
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
    // Both engines report `database not found` as a query error.
    if (codeOf(error) !== 'QUERY_SYNTAX') throw error;
    await side.query(`CREATE DATABASE ${quoteIdentifier(database)}`, signal);
    return readPolicies(side, database, signal);
  }
}
