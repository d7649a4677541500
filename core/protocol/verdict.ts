import type { AutomationFault } from './automations/automation-facts.ts';
import type { MeshDelivery } from './status/delivery.ts';
import type { Finding } from './status/finding.ts';
import { type GatewayStatus, isDeviceProblem, type ReadingAccount } from './status/gateway-status.ts';
import type { BrokerHealth } from './status/health.ts';
import { clockFaults } from './wording/clock-table.ts';
import { findingOf } from './wording/problem-text.ts';

const REJECTED = { recentMs: 3_600_000, listedMax: 5 };

/** The observed state of a site. An absent field was not checked. */
export interface SiteFacts {
  brokers: readonly ({ id: string } & BrokerHealth)[];
  gateways: readonly GatewayStatus[];
  brokersDown?: readonly { id: string }[];
  gatewaysDown?: readonly { id: string; isTooOld?: true }[];
  delivery?: MeshDelivery | undefined;
  account?: ReadingAccount;
  unownedShards?: number;
  storeProblems?: readonly string[];
  storeError?: string | undefined;
  storeLacks?: number;
  storeLacksAcknowledged?: number;
  floatingFault?: string | undefined;
}

export interface Problem extends Finding {
  /** The problem in words for an operator, with the next step. Absent if the tables of `status` show the problem. */
  line?: string;
  /** The broker or gateway that reported it, or that is down. */
  part?: string;
  automation?: string | undefined;
  automationFaults?: AutomationFault[] | undefined;
  job?: string | undefined;
  rule?: string | undefined;
}

/** Everything that is wrong with a site. `lattice status` fails for each of these, and the site's contact is notified of each. */
export function verdictOf(site: SiteFacts): Problem[] {
  return [
    ...outages(site),
    ...journalFaults(site),
    ...reportedProblems(site),
    ...gatewayFaults(site),
    ...losses(site),
    ...copyProblems(site.brokers),
  ];
}

export function isClosed(account: ReadingAccount): boolean {
  return account.missing === 0 && account.lost === 0;
}

function* outages(site: SiteFacts): Generator<Problem> {
  const { brokersDown = [], gatewaysDown = [] } = site;
  // While one gateway responds, it takes over the devices of those that are down.
  for (const { id } of [...brokersDown, ...(site.gateways.length > 0 ? [] : gatewaysDown)])
    yield { ...findingOf('NODE_DOWN', { part: id }), part: id };
  // Nodes report this themselves, but gateways that were configured by hand do not.
  const isReported = site.gateways.some(({ problems }) => problems?.some(({ code }) => code === 'VERSION_MISMATCH'));
  for (const { id, isTooOld } of gatewaysDown) {
    if (!isTooOld || isReported) continue;
    const finding = findingOf('VERSION_MISMATCH', { node: id });
    yield { ...finding, line: finding.reason };
  }
  if (site.unownedShards) yield findingOf('NO_SHARD_OWNER');
  if (site.storeError !== undefined) yield findingOf('STORE_DOWN');
}

function* journalFaults({ brokers }: SiteFacts): Generator<Problem> {
  for (const { id, journalFault: code } of brokers) {
    if (code === undefined) continue;
    const line = `${id} cannot write its journal (${code}); check its disk.`;
    const finding = findingOf(code, { part: id }, { aspect: 'journal' });
    // The node's gateway reports a fault of the disk too, so the owner reads the wording of the code.
    yield { ...finding, ...(code.startsWith('DISK_') && { values: {} }), part: id, line };
  }
}

/** The problems that the site's components, such as brokers and gateways, detect and report themselves. */
export function* reportedProblems(site: SiteFacts): Generator<Problem> {
  const { brokers, gateways, storeProblems = [], floatingFault } = site;
  for (const { id, problems = [] } of [...brokers, ...gateways]) {
    for (const problem of problems) {
      const { code, reason } = problem;
      // Every gateway reports the fleet's certificates, the users' denies and the nodes to upgrade, and equal lines are shown once.
      const isShared = code === 'CERTIFICATE_EXPIRING' || code === 'DENY_INCOMPLETE' || code === 'VERSION_MISMATCH';
      const source = isShared ? code : `${code}, on ${id}`;
      const line = isDeviceProblem(problem) ? `${reason} (${source})` : `${id} is unhealthy (${code}): ${reason}`;
      yield { ...problem, part: id, line };
    }
  }
  for (const line of storeProblems) yield { ...findingOf('HISTORY_LOST'), line };
  if (brokers.length > 0 && brokers.every(({ isDraining }) => isDraining)) {
    const line = `Every reachable broker is drained, so devices cannot connect: run \`lattice drain ${brokers[0]?.id} --undo\`.`;
    yield { ...findingOf('BROKER_DRAINING'), line };
  }
  if (floatingFault) yield { ...findingOf('FLOATING_ADDRESS'), line: floatingFault };
}

function* gatewayFaults({ gateways }: SiteFacts): Generator<Problem> {
  for (const { id, agreement } of gateways) {
    if (agreement.role !== 'client' || agreement.reason === undefined) continue;
    const line = `${id} cannot use its coordination engine (${agreement.driver}); changes to the site fail until it can.`;
    yield { ...findingOf('COORDINATION_UNAVAILABLE', { aspect: 'coordination' }, { driver: agreement.driver }), line };
  }
  // Reports only a store's login and configuration errors, which need a person to fix them. An unreachable store may recover by itself, and
  // its readings are buffered meanwhile.
  for (const { name, fault } of gateways.flatMap(({ stores = [] }) => stores)) {
    if (fault?.code !== 'STORE_AUTH' && fault?.code !== 'STORE_MISCONFIGURED') continue;
    const line = `${name} refuses writes (${fault.code}); readings for it are buffered until you fix the cause.`;
    yield { ...findingOf(fault.code, { aspect: 'store-writes', store: name }), line };
  }
  for (const { id, fault, text } of clockFaults(gateways))
    if (fault === 'wrong') yield { ...findingOf('CLOCK_WRONG', { part: id }), part: id, line: `${text}.` };
}

function* losses(site: SiteFacts): Generator<Problem> {
  const { brokers, gateways, delivery, account, storeLacks = 0, storeLacksAcknowledged = 0 } = site;
  if (account && !isClosed(account)) yield findingOf('READINGS_MISSING');
  if (storeLacks > storeLacksAcknowledged) yield findingOf('STORE_LACKS');
  if (delivery === undefined) return;
  const { origins, gaps, counts } = delivery;
  for (const { id } of brokers) {
    if (origins.some(({ broker, state }) => broker === id && state === 'up')) continue;
    const line = `No gateway can read the journal of ${id}; check its links.`;
    yield { ...findingOf('JOURNAL_UNREAD', { part: id }), part: id, line };
  }
  for (const { broker, state, recovered } of origins) {
    if (state !== 'lost' || recovered !== false) continue;
    const line = `The copies of the journal that ${broker} lost may be incomplete; start any broker that is down.`;
    yield { ...findingOf('FEED_JOURNAL_LOST', { part: broker }), line };
  }
  if (gaps.some(({ acknowledged }) => !acknowledged)) {
    const line = 'A loss is not acknowledged: see `lattice gap list`, then run `lattice gap ack --all`.';
    yield { ...findingOf('READINGS_LOST'), line };
  }
  const letters = gateways.reduce((sum, { deadLetters = 0 }) => sum + deadLetters, 0);
  if (counts.rejected > 0 && letters > 0) {
    const line = `Rejected readings await replay or discard: \`lattice dead-letter list\` has ${letters}.`;
    const all = delivery.devices.filter(({ outcome }) => outcome === 'rejected').sort((a, b) => b.lastMs - a.lastMs);
    // The outcomes outlive their dead letters, so only those around the latest one count.
    const recent = all.filter(({ lastMs }) => all[0]!.lastMs - lastMs < REJECTED.recentMs);
    const devices = [...Map.groupBy(recent, ({ device }) => device)];
    const count = devices.splice(REJECTED.listedMax).length;
    for (const [device, [latest]] of devices)
      yield { ...findingOf('READINGS_REJECTED', { device }, { cause: latest!.code }), line };
    // In a large fleet the listed devices change at every check, so only this problem lasts long enough to be announced.
    if (count > 0 || devices.length === 0) yield { ...findingOf('READINGS_REJECTED', {}, { count }), line };
  }
}

/**
 * Describes the fault of a broker that should copy each message to a second broker before acknowledging it (`ack: replicated`), but cannot.
 * Undefined if there is no such fault.
 */
export function copyFault({ node, replication }: BrokerHealth): string | undefined {
  if (replication?.state === 'single') return `${node} acknowledges with one copy: ${replication.reason}.`;
  if (replication?.state === 'stopped')
    return `${node} refuses devices until it has a second copy: ${replication.reason}.`;
  return undefined;
}

function* copyProblems(brokers: SiteFacts['brokers']): Generator<Problem> {
  for (const broker of brokers) {
    const [part, line] = [broker.id, copyFault(broker)];
    // A broker without links is the site's only one. It has nowhere to replicate readings to, so the lack of a second copy is no problem.
    if (line === undefined || broker.links.length === 0) continue;
    const code = broker.replication?.state === 'single' ? 'SINGLE_COPY' : 'COPY_AWAITED';
    yield { ...findingOf(code, { part }), part, line };
  }
}

type Tally = { points: number; numbered: number };

/** How many of the readings that the gateways wrote are not among those that the store counts. */
export function storeShortfall(
  { account, delivery }: Pick<SiteFacts, 'delivery'> & { account: ReadingAccount },
  store: { storeCount?: number | undefined; storePoints?: number; storeDeleted?: Tally; storeExpired?: Tally },
): number {
  const { stored: counted = 0, overwritten = 0 } = delivery?.counts ?? {};
  const points = counted - (delivery?.storedRetries ?? 0);
  const gone = (kind: keyof Tally): number => (store.storeDeleted?.[kind] ?? 0) + (store.storeExpired?.[kind] ?? 0);
  const shortfall = Math.max(
    account.stored - account.unnumbered - (store.storeCount ?? store.storePoints ?? 0) - gone('numbered'),
    points - (store.storePoints ?? points) - gone('points'),
  );
  return Math.max(0, shortfall - overwritten);
}
