import { pino } from 'pino';
import { Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import { fillJobMetrics, JobRunner, readJobRecords } from '../../../../gateway/jobs/scheduler/index.ts';
import { MapReconciler } from '../../../../gateway/pipeline/shards/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { useFastClock } from '../../../support/fast-clock.ts';
import { RaftSite, type SiteMember } from '../../../support/raft-site.ts';
import { ROOT, SCOPE } from '../../devices/desired-config/site.ts';
import { currentMap, TestSuspicions } from '../../pipeline/shards/support.ts';

useFastClock();

const log = pino({ level: 'silent' });

/** Reports the term while the member leads, as a gateway's Consensus does. */
function leadershipOf({ group }: SiteMember) {
  return (listener: (token: number | undefined) => void): (() => void) => {
    const look = (): void => {
      const { status } = group;
      listener(status?.role === 'StateLeader' ? status.term : undefined);
    };
    group.on('role', look);
    look();
    return () => group.off('role', look);
  };
}

it('a site of three: its leader runs the jobs and divides the shards, and the next leader goes on', async () => {
  const site = await RaftSite.start(3);
  const runs: { gateway: string; token: number }[] = [];
  const parts = new Map<string, { runner: JobRunner; reconciler: MapReconciler }>();
  try {
    const first = await site.leader();
    await beginAuditLog({ group: first.coordinator, clock: systemClock, author: ROOT });
    for (const member of site.all) {
      const { name: gateway, coordinator, group } = member;
      const deps = {
        clock: systemClock,
        random: seededRandom(gateway),
        log,
        scope: SCOPE,
        onLeadership: leadershipOf(member),
      };
      const job = {
        name: 'tick',
        schedule: '* * * * * *',
        run: async ({ fence }: { fence: { token: number } }) => {
          runs.push({ gateway, token: fence.token });
          return undefined;
        },
      };
      const runner = new JobRunner({ ...deps, jobs: [job], coordinator, gateway });
      const reconciler = new MapReconciler({
        ...deps,
        group: coordinator,
        author: ROOT,
        suspicions: new TestSuspicions(),
        retryMs: 50,
      });
      group.on('members', (members) => reconciler.setMembers(members.map(({ name }) => name)));
      reconciler.setMembers((group.status?.members ?? []).map(({ name }) => name));
      runner.start();
      reconciler.start();
      parts.set(gateway, { runner, reconciler });
    }
    await eventually(() => expect(runs.length).toBeGreaterThan(0));
    const { coordinator: other } = site.all.find(({ name }) => name !== first.name)!;
    await eventually(async () => {
      expect(await currentMap(other)).toMatchObject({ epoch: 1, members: site.all.map(({ name }) => name).sort() });
    });
    const before = (await readJobRecords(other)).get('tick');
    expect(before).toMatchObject({ schedule: '* * * * * *' });

    await first.kill();
    const second = await site.leader();
    await eventually(() => expect(runs.some(({ gateway }) => gateway === second.name)).toBe(true));
    await second.group.changeMembers([{ change: 'remove', name: first.name }], 5_000);
    await eventually(async () => {
      const map = await currentMap(second.coordinator);
      expect(map).toMatchObject({ epoch: 2, members: site.all.map(({ name }) => name).sort() });
    });
    const tokens = runs.map(({ token }) => token);
    expect(tokens).toEqual([...tokens].sort((a, b) => a - b));
    expect(new Map(runs.map(({ gateway, token }) => [token, gateway])).size).toBeGreaterThan(1);
    const registry = new Registry();
    fillJobMetrics(registry, parts.get(second.name)!.runner);
    expect(await registry.metrics()).toMatch(/job_events_total\{job="tick",event="succeeded"\} [1-9]/);
  } finally {
    await Promise.all([...parts.values()].flatMap(({ runner, reconciler }) => [runner.stop(), reconciler.stop()]));
    await site.stop();
  }
});
