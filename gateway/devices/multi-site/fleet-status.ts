import type { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import type { FleetStatus, PendingChange } from '../../../core/operations/desired-state.ts';
import {
  decisionKey,
  doneKey,
  type Outcome,
  outcomeRecordSchema,
  preparedKey,
  preparedSchema,
  type SiteGroup,
} from '../../cluster/transactions/index.ts';

const PENDING_MAX = 100;

interface Waiting {
  participants: string[];
  /** The sites that may know the decision. */
  witnesses: string[];
  heldAt: string[];
}

/** The prepared transactions of every reachable site, at most 100 per site. */
export async function sitesStatus(
  sites: ReadonlyMap<string, SiteGroup>,
  options: { timeoutMs: number; signal: AbortSignal },
): Promise<Pick<FleetStatus, 'sites' | 'pending'>> {
  const told = await Promise.all(
    [...sites].map(async ([site, group]) => {
      try {
        const { keyValues } = await group.range({ prefix: preparedKey('') }, { ...options, limit: PENDING_MAX });
        const unread = keyValues.filter(({ value }) => recordIn(preparedSchema, value) === undefined).length;
        const reason = unread === 0 ? {} : { reason: `${unread} of its pending transactions cannot be decoded` };
        return { site, isReachable: true, ...reason, keyValues };
      } catch (error) {
        return { site, isReachable: false, reason: messageOf(error), keyValues: [] };
      }
    }),
  );
  const unreachable = new Set(told.filter(({ isReachable }) => !isReachable).map(({ site }) => site));
  const waiting = new Map<string, Waiting>();
  for (const { site, keyValues } of told) {
    for (const { key, value } of keyValues) {
      const prepared = recordIn(preparedSchema, value);
      if (prepared === undefined) continue;
      const { participants, decision } = prepared;
      const id = key.slice(preparedKey('').length);
      const one = waiting.get(id) ?? { participants, witnesses: [], heldAt: [] };
      const deciders = decision.kind === 'paxos' ? decision.acceptors : [decision.coordinator];
      one.witnesses = [...new Set([...participants, ...deciders])];
      one.heldAt.push(site);
      waiting.set(id, one);
    }
  }
  const pending = [...waiting].map(async ([id, { participants, witnesses, heldAt }]): Promise<PendingChange> => {
    const outcome = await outcomeOf(
      id,
      witnesses.flatMap((site) => sites.get(site) ?? []),
      options,
    );
    const isSeen = witnesses.every((site) => sites.has(site) && !unreachable.has(site));
    return { id, participants, heldAt, state: stateOf(outcome, isSeen) };
  });
  return {
    sites: told.map(({ keyValues: _, ...site }) => site),
    pending: await Promise.all(pending),
  };
}

async function outcomeOf(
  id: string,
  groups: SiteGroup[],
  options: { timeoutMs: number; signal: AbortSignal },
): Promise<Outcome | 'unreadable' | undefined> {
  const asked = groups.flatMap((group) => [decisionKey(id), doneKey(id)].map((key) => group.range({ key }, options)));
  for (const answer of await Promise.allSettled(asked)) {
    const found = answer.status === 'fulfilled' ? answer.value.keyValues[0] : undefined;
    if (found !== undefined) return recordIn(outcomeRecordSchema, found.value)?.outcome ?? 'unreadable';
  }
  return undefined;
}

/** Undefined for an unknown format, since another site may run a later version. */
function recordIn<T>(schema: z.ZodType<T>, value: string): T | undefined {
  return tryParseJson(value, schema);
}

function stateOf(outcome: Outcome | 'unreadable' | undefined, isSeen: boolean): PendingChange['state'] {
  if (outcome === 'unreadable') return 'inDoubt';
  if (outcome !== undefined) return outcome === 'commit' ? 'committing' : 'aborting';
  return isSeen ? 'undecided' : 'inDoubt';
}
