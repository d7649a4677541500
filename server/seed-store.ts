import { ownLogin } from '../core/auth/index.ts';
import { systemClock as clock } from '../core/base/time/index.ts';
import { repair, repairPairs, storeTargetSchema } from '../gateway/outputs/index.ts';
import { storeConfigSchema } from '../store/config.ts';

/** The end of the time range to copy. Far in the future rather than now, because this machine's clock may be behind. */
const END_MS = Date.UTC(2200, 0);

/** Copies the points that a store lacks from the others in its group, then marks it as complete for queries. */
export async function seedStore(storeConfig: unknown, signal: AbortSignal): Promise<void> {
  const { group, database, ...keys } = storeConfigSchema.parse(storeConfig);
  if (group === undefined) return;
  const { name, members, copies } = group;
  const account = ownLogin(keys, 'gateway', name);
  const target = { ...account, url: members[0]?.url, database, group: { members, copies }, timeoutMs: 60_000 };
  const { pairs, sides } = repairPairs(storeTargetSchema.parse(target), [], { clock });
  const own = sides[members.findIndex((member) => member.name === name)];
  try {
    for (const { from, to, ...filter } of pairs) {
      // Copy the oldest days first. The leader's repair starts with the newest, so the two meet instead of both copying every day.
      if (to === own) await repair(from, to, { ...filter, clock, signal, span: [0, END_MS], isOldestFirst: true });
    }
    await own?.noteComplete(signal);
  } finally {
    await Promise.all(sides.map((side) => side.close()));
  }
}
