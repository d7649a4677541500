import type { ClockFault, ReadingAccount } from '../../../core/protocol/index.ts';
import type { AccountRow, GatewayRow, Overview, Problem } from './types.ts';

export function accountOf(sum: ReadingAccount, gateways: readonly GatewayRow[], overdue: number): AccountRow {
  return {
    ...sum,
    closed: sum.missing === 0 && sum.lost === 0,
    overdue,
    silent: gateways.filter((gateway) => gateway.state === 'down' && gateway.status !== null).map(({ id }) => id),
    unknown: gateways.filter((gateway) => gateway.status === null).map(({ id }) => id),
  };
}

const SITE_FAULTS = [
  ['silent', 'bad', 'silent'],
  ['alert', 'bad', 'with an alert'],
  ['warning', 'warn', 'with a warning'],
] as const;

const NO_LEADER = 'The gateways have no leader';

type Parts = Omit<Overview, 'tone' | 'words' | 'problems'>;

/** Summarizes the mesh's problems, worst first. */
export function stateInWords(parts: Parts): Pick<Overview, 'tone' | 'words' | 'problems'> {
  const dead = deadNodes(parts);
  const deadParts = dead.flatMap((node) => node.parts);
  const deadStores = deadParts.filter((id) => id.startsWith('store')).length;
  const consensus = consensusWords(parts.gateways);
  const isStalled = consensus[0] === NO_LEADER && parts.gateways.some(({ id }) => deadParts.includes(id));
  const remedy = `Check its power and network. If it is gone for good, replace or remove it.${isStalled ? ' Until then, backups and changes to settings wait.' : ''}`;
  const bad = [
    ...downWords('broker', parts.brokers, deadParts),
    ...downWords('gateway', parts.gateways, deadParts),
    ...(isStalled ? [] : consensus),
    ...parts.gateways.flatMap(({ id, state, status }) =>
      (status?.problems ?? [])
        .filter((reason) => state === 'up' && !(deadStores > 0 && status?.symptoms?.includes(reason)))
        .map((reason) => `${named('gateway', id)} is unhealthy: ${reason}`),
    ),
    ...parts.brokers.flatMap(({ id, health }) =>
      health?.journalFault ? [`${named('broker', id)} cannot write its journal (${health.journalFault})`] : [],
    ),
    ...parts.brokers.flatMap(({ id, health }) =>
      (health?.problems ?? []).map((reason) => `${named('broker', id)} is unhealthy: ${reason}`),
    ),
    ...clockWords(parts, 'wrong'),
    ...clockWords(parts, 'alarmed'),
    ...(parts.store.problems ?? []),
    ...(parts.store.state === 'down' ? ['The store is unreachable; the gateways are buffering readings'] : []),
  ];
  const losses = [
    ...(parts.delivery?.openGaps ?? []),
    ...(parts.account.lost > 0 ? [`${counted(parts.account.lost, 'reading')} lost to disk corruption`] : []),
    ...(parts.account.overdue > 0 ? [`${counted(parts.account.overdue, 'reading')} missing`] : []),
  ];
  const warn = [
    ...linkWords(parts),
    ...clockWords(parts, 'unsynchronised'),
    ...clockWords(parts, 'apart'),
    ...parts.brokers.flatMap(({ id, state, health }) =>
      state === 'up' && health?.isDraining === true ? [`${named('broker', id)} is draining`] : [],
    ),
    ...parts.gateways.flatMap(({ id, state, status }) =>
      state !== 'up' || status === null
        ? []
        : [
            ...(status.isFull ? [`${named('gateway', id)} is out of disk space`] : []),
            ...(status.brokerUp || status.isFull ? [] : [`${named('gateway', id)} has no broker connection`]),
            ...(status.storeUp && status.storesDown > deadStores
              ? [`${named('gateway', id)} cannot write to ${status.storesDown} of its stores`]
              : []),
            ...(status.storeUp || parts.store.state === 'down'
              ? []
              : [`${named('gateway', id)} cannot write to the store`]),
          ],
    ),
  ];
  const problems: Problem[] = [
    ...dead.map(
      (node): Problem => ({
        tone: 'bad',
        subject: 'cluster',
        text: `${machineName(node)} is down`,
        node: node.name,
        remedy,
      }),
    ),
    ...bad.map((text) => ({ tone: 'bad', subject: 'cluster', text }) as const),
    ...losses.map((text) => ({ tone: 'bad', subject: 'delivery', text }) as const),
    ...SITE_FAULTS.flatMap(([health, tone, words]): Problem[] => {
      const count = parts.sites?.[health];
      return count ? [{ tone, subject: 'sites', text: `${counted(count, 'site')} ${words}` }] : [];
    }),
    ...warn.map((text) => ({ tone: 'warn', subject: 'cluster', text }) as const),
    ...parts.brokers
      .flatMap(({ state, health }) => (state === 'up' && health?.deviceProblems) || [])
      .map((text) => ({ tone: 'warn', subject: 'devices', text }) as const),
    // Several gateways may report the same problem.
    ...new Map(
      parts.gateways.flatMap(({ state, status }) =>
        (state === 'up' ? (status?.deviceProblems ?? []) : []).map((text): [string, Problem] => [
          text,
          { tone: 'warn', subject: 'devices', text, faults: status?.automationFaults?.[text] },
        ]),
      ),
    ).values(),
    ...(parts.delivery?.hasDeadLetters
      ? [{ tone: 'warn', subject: 'delivery', text: 'Rejected readings need review' } as const]
      : []),
    ...(parts.devices.isLoading
      ? [{ tone: 'warn', subject: 'devices', text: 'Still loading devices: lists and counts are incomplete' } as const]
      : []),
    ...(['offline', 'silent'] as const)
      .filter((state) => parts.devices[state] > 0)
      .map(
        (subject) =>
          ({ tone: 'warn', subject, text: `${counted(parts.devices[subject], 'device')} ${subject}` }) as const,
      ),
  ];
  if (problems[0] !== undefined) return { tone: problems[0].tone, words: problems.map(({ text }) => text), problems };
  if (parts.listeningTo === null) return { tone: 'warn', words: ['Connecting to a broker'], problems };
  if (parts.sites) return { tone: 'ok', words: ['The hub is running'], problems };
  if (parts.devices.total === 0) return { tone: 'ok', words: ['Running, waiting for the first device'], problems };
  return { tone: 'ok', words: ['Everything is running'], problems };
}

export const machineName = ({ name, hostname }: { name: string; hostname: string }): string => `${hostname} (${name})`;

/** The machines on which neither a broker nor a gateway responds. */
export function deadNodes({ nodes = [], brokers, gateways }: Parts): NonNullable<Parts['nodes']> {
  return nodes.filter(({ parts }) => {
    const rows = [...brokers, ...gateways].filter(({ id }) => parts.includes(id));
    return rows.length > 0 && rows.every(({ state }) => state === 'down');
  });
}

/** Reports no leader only if all reachable gateways agree: a single one may be partitioned. */
function consensusWords(gateways: readonly GatewayRow[]): string[] {
  const views = gateways.flatMap(({ id, state, status }) =>
    state === 'up' && status ? [{ id, ...status.agreement }] : [],
  );
  if (views.length > 0 && views.every(({ leader }) => leader === undefined)) return [NO_LEADER];
  return views
    .filter(({ role }) => role === 'failed')
    .map(({ id }) => `${named('gateway', id)} is not participating in consensus`);
}

function clockWords({ time }: Parts, which: ClockFault['fault']): string[] {
  return (time?.faults ?? []).flatMap(({ fault, text }) => (fault === which ? [text] : []));
}

function downWords(kind: string, rows: readonly { id: string; state: string }[], except: string[]): string[] {
  const down = rows.filter(({ id, state }) => state === 'down' && !except.includes(id)).map(({ id }) => id);
  if (down.length === 0) return [];
  if (down.length === rows.length && rows.length > 1) return [`All ${kind}s are down`];
  return [`${down.map((id) => named(kind, id)).join(', ')} ${down.length === 1 ? 'is' : 'are'} down`];
}

/** `Gateway g1`, but just `gateway-1` if the id already names the kind. */
function named(kind: string, id: string): string {
  return id.toLowerCase().startsWith(kind) ? id : `${kind[0]?.toUpperCase()}${kind.slice(1)} ${id}`;
}

function linkWords({ brokers }: Parts): string[] {
  const down = new Set(brokers.filter(({ state }) => state === 'down').map(({ id }) => id));
  const words: string[] = [];
  for (const broker of brokers) {
    for (const link of broker.links) {
      // Skips the links of a broker that is already reported down.
      if (link.state === 'up' || down.has(broker.id) || down.has(link.peer)) continue;
      words.push(`Link ${broker.id} to ${link.peer} is ${link.state}`);
    }
  }
  return words;
}

function counted(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;
}
