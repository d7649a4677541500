import type { GatewayRow, Overview } from '../../../model/types.ts';
import { count, signedFine } from '../../format.ts';
import { isCutOff, linksOf } from './map-text.ts';

type Value = [text: string, tone?: 'ok' | 'warn' | 'bad' | undefined, detail?: string | false];

export interface MechanismText {
  title: string;
  summary: string;
  rows: [name: string, ...Value][];
}

/** A system clock's offset from mesh time is mentioned from this size. */
const SYSTEM_OFFSET_MS_MIN = 100;
const REPLICA_TONES: Record<string, Value[1]> = { converged: 'ok', syncing: 'warn', diverged: 'bad', 'cut off': 'bad' };

/** A row for each gateway. One that is down keeps its last status, which must not be shown. */
function gatewayRows(
  gateways: GatewayRow[],
  describe: (status: NonNullable<GatewayRow['status']>, id: string) => Value,
): MechanismText['rows'] {
  return gateways.map(({ id, state, status }) =>
    state === 'down' ? [id, 'no response', 'bad'] : status ? [id, ...describe(status, id)] : [id, 'unknown'],
  );
}

function federation({ brokers }: Overview): MechanismText {
  const links = linksOf(brokers);
  const none = brokers.length === 1 ? 'One broker, so no links' : 'No links reported';
  return {
    title: 'Broker federation',
    summary:
      links.length === 0 ? none : `Links up: ${links.filter(({ state }) => state === 'up').length} of ${links.length}`,
    rows: links.map(({ a, b, state, narrowLabel, waiting }) => [
      `${a} – ${b}`,
      narrowLabel,
      state === 'up' ? 'ok' : 'bad',
      `backlog: ${waiting || 'none'}`,
    ]),
  };
}

function election(overview: Overview): MechanismText {
  const { gateways } = overview;
  const views = gateways.flatMap(({ state, status }) => (state === 'up' && status?.agreement) || []);
  // A deposed leader may not know it yet, so only the latest term counts.
  const term = Math.max(...views.map((view) => view.term));
  const leader = views.find((view) => view.term === term && view.leader)?.leader;
  const isSilent = gateways.some(({ id, state }) => id === leader && state === 'down');
  const caveat = isSilent ? ' (no response)' : leader && isCutOff(overview, leader) ? ' (cut off)' : '';
  const who = leader ? `Leader ${leader}${caveat}` : 'No leader';
  const driver = views[0]?.driver;
  return {
    title: driver === 'raft' ? 'Raft leader election' : 'Leader election',
    summary: driver ? `${who}, ${driver === 'raft' ? `term ${term}` : `on ${driver}`}` : 'Unknown',
    rows: gatewayRows(gateways, ({ agreement: own }, id) => {
      if (driver === 'raft' && isCutOff(overview, id)) return ['cut off', 'bad', 'cannot reach a majority'];
      if (own.leader === undefined) return [own.role, 'warn', 'sees no leader'];
      return own.leader === leader
        ? [own.role, id === leader ? 'ok' : undefined]
        : [own.role, 'warn', `still in term ${own.term}`];
    }),
  };
}

function berkeley({ gateways, time }: Overview): MechanismText {
  return {
    title: 'Berkeley clock sync',
    summary: roundText(time, gateways.length),
    rows: gatewayRows(gateways, (_, id) => {
      const row = time?.rows.find((each) => each.id === id);
      if (row === undefined || row.kind === 'none') return ['not synchronized', 'warn'];
      const system =
        Math.abs(row.systemOffsetMs) >= SYSTEM_OFFSET_MS_MIN && `system clock ${signedFine(row.systemOffsetMs)}`;
      const reported = { offsetMs: -row.behindMs, isOutlier: row.verdict === 'apart' };
      const clock = time?.lastAverage
        ? time.lastAverage.clocks.find(({ name }) => name === id)
        : (row.isMaster || row.verdict === 'accepted' || reported.isOutlier) && reported;
      if (!clock) return ['not measured', 'warn', system];
      const offset = signedFine(clock.offsetMs);
      return clock.isOutlier ? [`${offset}, outlier`, 'warn', system] : [offset, undefined, system];
    }),
  };
}

function roundText(time: Overview['time'], gateways: number): string {
  if (!time?.master) return time ? 'No time master' : 'Unknown';
  const { master, lastAverage, reference } = time;
  const round = `Round ${count((lastAverage ?? master).round)} by ${master.id}`;
  if (!lastAverage && reference?.lastSample) return `${round}: follows a UTC reference (${reference.kind})`;
  if (gateways === 1) return 'One clock, so nothing to average';
  if (!lastAverage) return `${round}: no average reported`;
  if (lastAverage.averageMs === undefined) return `${round}: no majority of the clocks agrees`;
  const outliers = lastAverage.clocks.filter(({ isOutlier }) => isOutlier).length;
  return `${round}: average ${signedFine(lastAverage.averageMs)}, ${outliers || 'no'} outlier${outliers === 1 ? '' : 's'}`;
}

function buffers({ gateways }: Overview): MechanismText {
  return {
    title: 'Buffers',
    summary: 'Readings waiting for the store',
    rows: gatewayRows(gateways, ({ bufferReadings, isFull, storeUp }) => {
      const fault = isFull ? 'disk full' : !storeUp && 'store unreachable';
      return [count(bufferReadings), fault ? 'warn' : undefined, fault];
    }),
  };
}

function crdt({ gateways, replicas }: Overview): MechanismText {
  const total = (wanted: string): number => replicas.filter(({ state }) => state === wanted).length;
  const counts = `${total('converged')} of ${replicas.length} converged${total('unknown') ? `, ${total('unknown')} unknown` : ''}`;
  return {
    title: 'CRDT replicas',
    summary:
      total('unknown') === replicas.length
        ? 'Unknown'
        : total('only replica')
          ? 'One replica, so nothing to merge'
          : counts,
    rows: gatewayRows(gateways, (_, id) => {
      const { state, behind = 0 } = replicas.find((replica) => replica.id === id)!;
      return [state, REPLICA_TONES[state], behind > 0 && `writes behind: ${count(behind)}`];
    }),
  };
}

export const MECHANISMS = { federation, election, berkeley, buffers, crdt };
