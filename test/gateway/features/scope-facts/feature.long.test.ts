import { expect, it } from 'vitest';
import { AccountDirectory, FACTS_ACCOUNT, type ScopeFacts, scopeViewOf } from '../../../../core/auth/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { followAccounts } from '../../../../core/site/accounts/index.ts';
import { scopeFacts } from '../../../../gateway/features/scope-facts/feature.ts';
import type { Services } from '../../../../gateway/wiring/index.ts';
import { cleanup, SITE, SITE_KEY, startBroker } from '../../../broker/support/harness.ts';
import { FACTS, GREENHOUSE, scopeWriter } from '../../../broker/support/scopes.ts';
import { eventually } from '../../../support/eventually.ts';

/**
 * Starts one broker, and the `scopeFacts` feature of one mock gateway per entry of `leaders`, which says whether that gateway is a leader.
 * The features' timers run ten times as fast as real time.
 */
async function startGateways(leaders: boolean[]) {
  const { port } = await startBroker();
  const [directory, brokers] = [new AccountDirectory([]), [`mqtt://127.0.0.1:${port}`]];
  const config = { site: SITE, siteKey: SITE_KEY, broker: { urls: brokers } };
  const follower = followAccounts({ ...config, brokers, directory, dataDir: undefined, clock: systemClock });
  follower.start();
  cleanup(follower.stop);
  const listeners: (() => void)[] = [];
  let facts: ScopeFacts = FACTS;
  const whilePlanned = (_key: string, metric: string, _formula: string, work: () => Promise<unknown>) => {
    facts = { ...facts, formulas: [['bench', metric, [['vault', 'temperature']]]] };
    for (const listener of listeners) listener();
    return work();
  };
  const running = await Promise.all(
    leaders.map((isLeader) =>
      scopeFacts.start({
        config,
        clock: {
          wallMs: Date.now,
          monotonicMs: () => 10 * performance.now(),
          setTimer: (ms: number, run: () => void) => systemClock.setTimer(ms / 10, run),
        },
        authenticator: { directory },
        cluster: { agreement: { onLeadership: (tell: (token: number) => void) => isLeader && tell(1) } },
        devices: { labels: { isLoaded: true, onMoved: (listener: () => void) => listeners.push(listener) } },
        scopes: { facts: async () => facts },
        state: { shared: {}, settings: { onChange() {}, whilePlanned } },
      } as unknown as Services),
    ),
  );
  for (const each of running) cleanup(async () => void each?.stop?.());
  await (await scopeWriter(port)).setScope(GREENHOUSE);
  const seen = () => scopeViewOf(directory, GREENHOUSE)?.located.length;
  await eventually(() => expect(seen()).toBe(2));
  return {
    directory,
    seen,
    running,
    findings: () => running.flatMap((each) => each?.findings?.() ?? []),
    locate(count: number): void {
      facts = { ...FACTS, locations: Array.from({ length: count }, (_, at) => [`soil-sensor-${at}`, 'Greenhouse']) };
      for (const listener of listeners) listener();
    },
  };
}

it.each([true, false])('keeps the facts while three gateways see many changes (a leader: %s)', async (hasLeader) => {
  const { directory, seen, findings, locate } = await startGateways([hasLeader, false, false]);
  const faults: unknown[] = [];
  let count = 3;
  directory.onChange((name) => {
    faults.push(...findings(), ...(seen() === undefined ? ['withdrawn'] : []));
    if (name === FACTS_ACCOUNT && count < 40) locate(++count);
  });
  locate(count);
  await eventually(() => expect(seen()).toBe(40), 45_000);
  expect(faults).toEqual([]);
});

it('applies a formula only once the brokers hide its results', async () => {
  const { directory, running } = await startGateways([true]);
  const hidden = async () => scopeViewOf(directory, GREENHOUSE)?.hiddenMetrics('bench');
  expect(await running[0]?.provides?.beforeFormula?.('bench', 'drop', 'temperature@vault', hidden)).toEqual(['drop']);
});

it('carries 50,000 locations, and withdraws the facts while they exceed the packet limit', async () => {
  const { seen, findings, locate } = await startGateways([true]);
  locate(50_000);
  await eventually(() => expect(seen()).toBe(50_000));
  locate(70_000);
  await eventually(() => expect(seen()).toBeUndefined(), 45_000);
  expect(findings()).toMatchObject([{ code: 'PUBLISH_REFUSED' }]);
  locate(1);
  await eventually(() => expect([seen(), findings()]).toEqual([1, []]));
});
