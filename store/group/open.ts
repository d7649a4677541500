import type { Logger } from 'pino';
import { type KeySource, ownLogin } from '../../core/auth/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { Placement, storeTargetSchema } from '../../core/clients/store-client/index.ts';
import type { StoreProcessConfig } from '../config.ts';
import type { Engine } from '../engine/index.ts';
import type { RunningQueries } from '../influxql/index.ts';
import { budgeted } from './budgeted.ts';
import { Completeness } from './completeness.ts';
import type { Member } from './member.ts';
import { OwnMember } from './own-member.ts';
import { RemoteMember } from './remote-member.ts';
import { StoreGroup } from './store-group.ts';

export interface SharedStore {
  group: StoreGroup;
  own: Member;
  completeness: Completeness;
  noteComplete(): Promise<void>;
}

/**
 * Opens the configured store group. For a standalone store it returns undefined, and marks the data as complete in case the store
 * joins a group later.
 */
export async function openGroup(
  { group, limits, dataDir, ...keys }: Pick<StoreProcessConfig, 'group' | 'limits' | 'dataDir'> & KeySource,
  {
    engine,
    running,
    clock,
    log,
  }: { engine: Engine; running: RunningQueries; clock: Clock; log: Pick<Logger, 'info' | 'warn'> },
): Promise<SharedStore | undefined> {
  const completeness = new Completeness(dataDir, clock);
  if (group === undefined) {
    // Ignores a write error, so that a full disk does not block startup; a missing marker file only slows down a later join.
    if ((await completeness.witnesses())?.length !== 0) await completeness.note([]).catch(() => {});
    return undefined;
  }
  const pause = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  const own = new OwnMember(group.name, engine, pause, completeness, budgeted(running, clock));
  const account = ownLogin(keys, 'gateway', group.name);
  const members = group.members.map(({ name, url }) => {
    if (name === group.name) return own;
    return new RemoteMember(name, storeTargetSchema.parse({ url, ...account, timeoutMs: limits.queryMsMax }), {
      clock,
    });
  });
  const { gatherBytesMax } = limits;
  const options = { members, placement: new Placement(group), placedBy: group.placedBy, gatherBytesMax };
  const names = members.map(({ name }) => name);
  let checking: Promise<unknown> | undefined;
  async function noteComplete(): Promise<void> {
    const known = (await completeness.witnesses()) ?? names;
    // Finds the damage that no read has met yet, since a member that has just joined cannot make up for it.
    if (names.some((name) => !known.includes(name))) checking ??= engine.check().catch(() => {});
    await checking;
    await completeness.note(engine.damage.losses()[0] ? undefined : names);
  }
  return { own, completeness, noteComplete, group: new StoreGroup({ ...options, completeness, engine, clock, log }) };
}
