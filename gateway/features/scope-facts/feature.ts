import { isDeepStrictEqual } from 'node:util';
import { FACTS_ACCOUNT, isDeviceDeny, type ScopeFacts } from '../../../core/auth/index.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { delay, OnDemandTimer } from '../../../core/base/time/index.ts';
import { HUB_MEMBERS } from '../../../core/operations/hub.ts';
import { deviceKey } from '../../../core/protocol/index.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { changeAccount } from '../../admin/index.ts';
import { brokersOf } from '../../config.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';

const SETTLE_MS = 50;
const RETRY_MS = 1_000;
/**
 * After this many failed writes in a row, the published facts are cleared, so that access is not granted by outdated ones. Writes keep
 * failing if, for example, the facts exceed the brokers' packet size limit.
 */
const FAILURES_MAX = 5;
const PUBLISHED_MS_MAX = 10_000;

declare module '../../wiring/feature.ts' {
  interface Provided {
    /** Calls `apply` once the brokers know what a formula reads, so that no result precedes the facts that hide it. Throws UNREACHABLE. */
    beforeFormula<T>(device: string, metric: string, formula: string, apply: () => Promise<T>): Promise<T>;
  }
}

const NEEDS = ['authenticator', 'cluster', 'devices', 'scopes', 'state'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/**
 * While any user is restricted to some devices (has a scope), publishes what brokers and stores need to enforce that: device locations,
 * metric formulas and renames, in the FACTS_ACCOUNT record. Every gateway writes the record when its own data changes, since there may be
 * no leader. Only the leader also overwrites a record that merely differs from its data, so that gateways cannot loop.
 */
export const scopeFacts = defineFeature({ name: 'scope-facts', needs: NEEDS, start });

function start({ config, clock, authenticator: { directory }, cluster, devices, scopes, state }: Given): Running {
  // A deny must follow a device's renames too.
  const needsFacts = (name: string): boolean =>
    directory.users.has(name) && !!(directory.users.get(name)?.scope ?? directory.records.get(name)?.acl?.deny.length);
  const scoped = new Set(directory.users.keys().filter(needsFacts));
  const recorded = () => directory.records.get(FACTS_ACCOUNT)?.['facts'] as ScopeFacts | undefined;
  const isPublished = async (device: string, metric: string): Promise<boolean> => {
    const ofMetric = (facts: ScopeFacts) => facts.formulas.filter((each) => each[0] === device && each[1] === metric);
    const [own, published] = [await scopes.facts(), recorded()];
    // Without facts, a user with a scope sees nothing.
    if (published === undefined) return true;
    return ofMetric(own).every((entry) => ofMetric(published).some((each) => isDeepStrictEqual(each, entry)));
  };
  // Such a deny is refused today, but an upgraded site or a demoted operator may have one.
  const weakDenies = () =>
    [...scoped].flatMap((user) => {
      const { role, acl } = directory.records.get(user) ?? {};
      const filter = role === 'reader' || role === 'staff' ? acl?.deny.find(isDeviceDeny) : undefined;
      if (filter === undefined) return [];
      const advice = ` Choose the user's devices with \`lattice user set ${user} --device NAME\`, then run \`lattice user acl ${user} --revoke ${shellQuote(filter)}\`.`;
      return findingOf('DENY_INCOMPLETE', { user }, { filter }, advice);
    });
  let isLeader = false;
  let written: ScopeFacts | undefined;
  let [failures, cause] = [0, ''];
  const write = async (facts: ScopeFacts | undefined): Promise<void> => {
    const updatedMs = Math.max(Math.round(clock.wallMs()), directory.updatedMs(FACTS_ACCOUNT) + 1);
    const site = { ...config, brokers: brokersOf(config.broker) };
    await changeAccount(site, FACTS_ACCOUNT, { role: 'client', isRemoved: true, revocations: [], updatedMs, facts });
    written = facts;
  };
  let unwatch: (() => void) | undefined;
  const withSites = (facts: ScopeFacts): ScopeFacts => {
    if (![...scoped].some((name) => directory.users.get(name)?.scope?.sites)) return facts;
    unwatch ??= state.shared.state.onChange(({ collection }) => void (collection === HUB_MEMBERS && timer.arm()));
    return { ...facts, sites: Array.from(state.shared.state.docs(HUB_MEMBERS), ({ key }) => key).sort() };
  };
  const timer: OnDemandTimer = new OnDemandTimer(clock, SETTLE_MS, async () => {
    const facts =
      scoped.size > 0
        ? await scopes
            .facts()
            .then(withSites)
            .catch(() => undefined)
        : undefined;
    // Waits until this gateway has caught up after a restart, so that it does not overwrite the published facts with outdated ones.
    const isBehind = !facts || state.shared.isCatchingUp || !devices.labels.isLoaded;
    if (scoped.size > 0 && isBehind) return retry.arm();
    const beforeMs = directory.updatedMs(FACTS_ACCOUNT);
    try {
      if (!isDeepStrictEqual(facts, written) || (isLeader && !isDeepStrictEqual(facts, recorded()))) await write(facts);
      failures = 0;
    } catch (error) {
      cause = messageOf(error);
      // Gateways see a change together, and losing the race to write it is no fault.
      const isRace = codeOf(error) === 'PUBLISH_REFUSED' && directory.updatedMs(FACTS_ACCOUNT) > beforeMs;
      failures = isRace ? 0 : failures + 1;
      if (failures >= FAILURES_MAX && recorded()) await write(undefined).catch(() => {});
      retry.arm();
    }
  });
  const retry: OnDemandTimer = new OnDemandTimer(clock, RETRY_MS, () => timer.arm());
  const update = (): void => void ((scoped.size > 0 || recorded()) && timer.arm());
  directory.onChange((name) => {
    if (needsFacts(name)) scoped.add(name);
    else if (!scoped.delete(name) && name !== FACTS_ACCOUNT) return;
    timer.arm();
  });
  devices.labels.onMoved(update);
  state.settings.onChange(update);
  cluster.agreement.onLeadership((token) => {
    isLeader = token !== undefined;
    update();
  });
  update();
  return {
    onEdit: ({ kind }) => kind === 'moveSeen' && update(),
    provides: {
      beforeFormula(device, metric, formula, apply) {
        if (scoped.size === 0) return apply();
        return state.settings.whilePlanned(deviceKey(config.site, device), metric, formula, async () => {
          const deadlineMs = clock.monotonicMs() + PUBLISHED_MS_MAX;
          while (!(await isPublished(device, metric))) {
            if (clock.monotonicMs() > deadlineMs)
              throw new LatticeError('UNREACHABLE', 'The brokers have not learned which users may see this metric.');
            await delay(clock, SETTLE_MS);
          }
          return apply();
        });
      },
    },
    findings: () => [
      ...(failures < FAILURES_MAX ? [] : [findingOf('PUBLISH_REFUSED', { aspect: 'scopes' }, { cause })]),
      ...weakDenies(),
    ],
    stop: () => [timer.cancel(), retry.cancel(), unwatch?.()],
  };
}
