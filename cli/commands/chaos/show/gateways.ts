import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { SHADOWS } from '../../../../core/operations/desired-state.ts';
import type { ClockAverage } from '../../../../core/protocol/status/clock-status.ts';
import { LOOPBACK } from '../../../../core/site/local-mesh/index.ts';
import { gatewayStatus, gatewayTime } from '../../../clients/gateway-api.ts';
import type { Timeline } from '../../../views/timeline.ts';
import { GATEWAYS } from '../plan.ts';
import type { ShowSite } from './site.ts';

/** Waits until all gateways, except the one that is down, name the same leader. */
function untilLeader({ endpoints }: ShowSite, timeline: Timeline, down?: string) {
  return timeline.until('a leader', async () => {
    const asked = endpoints.gateways.filter(({ id }) => id !== down);
    const all = await Promise.all(asked.map(async (at) => (await gatewayStatus(endpoints, at)).agreement));
    const own = all.find(({ role }) => role === 'leader');
    if (own === undefined || all.some(({ leader }) => leader !== own.leader)) return undefined;
    timeline.observe(own.leader!, `leads in term ${own.term}, as ${all.length} gateways confirm`, 'raft');
    return { leader: own.leader!, term: own.term };
  });
}

export async function election(site: ShowSite, timeline: Timeline): Promise<string> {
  await site.plan({ gateways: 3 });
  for (const name of GATEWAYS) site.settings[name] = { log: { level: 'debug' } };
  timeline.act('start three gateways');
  await site.start(...GATEWAYS);
  const before = await untilLeader(site, timeline);
  timeline.act(`kill the leader, ${before.leader}`);
  // Raft logs members by number, in the order of their names.
  timeline.describeLog = ({ msg }) =>
    /^\d ((became|sent|cast|rejected) .*)/
      .exec(msg.replaceAll(/ \[.*?\]|Msg/g, ''))?.[1]
      ?.replace(/(to|for) (\d)/, '$1 gateway-$2');
  await site.kill(before.leader);
  const after = await untilLeader(site, timeline, before.leader);
  timeline.act(`restart ${before.leader}`);
  await site.start(before.leader);
  await untilLeader(site, timeline);
  return `${after.leader} replaced ${before.leader} in term ${after.term}, and ${before.leader} rejoined.`;
}

const signedMs = (ms: number): string =>
  `${ms.toLocaleString('en', { signDisplay: 'exceptZero', maximumFractionDigits: 1 })} ms`;

function averageLines({ round, clocks, averageMs }: ClockAverage): string[] {
  const offsets = clocks.map(({ name, offsetMs }) => `${name} ${signedMs(offsetMs)}`).sort();
  const kept = clocks.flatMap(({ offsetMs, isOutlier }) => (isOutlier ? [] : signedMs(offsetMs)));
  return [
    `round ${round} measured against its own clock: ${offsets.join(', ')}`,
    ...clocks.flatMap(({ name, isOutlier }) => (isOutlier ? `leaves out ${name} as an outlier` : [])),
    averageMs === undefined
      ? 'finds no majority to average'
      : `averages ${kept.join(' and ')} to ${signedMs(averageMs)}`,
  ];
}

export async function berkeley(site: ShowSite, timeline: Timeline): Promise<string> {
  const endpoints = await site.plan({ gateways: 3 });
  const offsetsMs = { 'gateway-1': 300, 'gateway-2': -100, 'gateway-3': 9_000 };
  site.clocks.setEach(offsetsMs);
  timeline.skewsMs = offsetsMs;
  for (const [name, ms] of Object.entries(offsetsMs)) {
    site.settings[name] = { time: { gammaMs: 1_000 } };
    timeline.act(`start ${name} with its system clock off by ${signedMs(ms)}`);
  }
  timeline.describeLog = ({ steppedByMs, master, average }) =>
    typeof steppedByMs === 'number'
      ? `stepped by ${signedMs(steppedByMs)}, corrected by the master ${master}`
      : average
        ? averageLines(average as ClockAverage)
        : undefined;
  await site.start(...GATEWAYS);
  return timeline.until('the clocks to agree', async () => {
    const all = await Promise.all(endpoints.gateways.map((at) => gatewayTime(endpoints, at)));
    const { master, lastAverage } = all.find((time) => time.lastAverage)!;
    const { round, clocks } = lastAverage!;
    const worstMs = Math.max(...clocks.map(({ offsetMs }) => Math.abs(offsetMs)));
    timeline.observe(master!, `round ${round} measured ${clocks.length} clocks within ${worstMs.toFixed(1)} ms`);
    const isAgreed = round >= 4 && clocks.length === 3 && worstMs < 20 && all.every((time) => time.steps > 0);
    return isAgreed && `the master measures both other clocks within ${worstMs.toFixed(2)} ms of mesh time.`;
  });
}

export async function partition(site: ShowSite, timeline: Timeline): Promise<string> {
  const endpoints = await site.plan({ gateways: 3 });
  let isCut = false;
  for (const from of GATEWAYS) {
    const peers = [];
    for (const { id, peerPort } of site.layout.gateways) {
      const crosses = (from === 'gateway-3') !== (id === 'gateway-3');
      peers.push({ name: id, host: LOOPBACK, port: crosses ? await site.relay(peerPort, () => !isCut) : peerPort });
    }
    // Route gossip and clock probes through the TCP proxies from `site.relay` too. The proxies forward no UDP, so this traffic falls back
    // to TCP, and `isCut` blocks it as well.
    const relayed = peers.filter(({ port }, at) => port !== site.layout.gateways[at]!.peerPort);
    const members = peers.map(({ name, host, port }) => ({ name, address: `${host}:${port}` }));
    site.settings[from] = { agreement: { members }, membership: { peers: relayed } };
  }
  const params = { site: endpoints.site, device: 'pump' };
  const write = (at: number, desired: Record<string, string | number>): Promise<unknown> => {
    timeline.act(`set the pump to ${JSON.stringify(desired)} at ${GATEWAYS[at]}`);
    const call = { at: endpoints.gateways[at]!, params, body: { state: { desired } } };
    return timeline.until('the write', () => callGateways(endpoints, SHADOWS.update, call));
  };
  const read = async (at: (typeof endpoints.gateways)[number]): Promise<string> => {
    const { state, waiting, conflicts = {} } = await callGateways(endpoints, SHADOWS.get, { at, params });
    const parts = [`has ${JSON.stringify(state.desired, ['mode', 'speed', 'limit'])}`];
    if (waiting?.length) parts.push(`uncommitted: ${waiting.join(', ')}`);
    for (const [setting, { written }] of Object.entries(conflicts))
      parts.push(`conflict: ${written.map(({ value, gateway }) => `${gateway} wrote ${setting} ${value}`)}`);
    timeline.observe(at.id, parts.join('; '));
    return parts.join('; ');
  };
  const untilAll = (goal: string, isReached: (state: string, first: string) => boolean): Promise<string> =>
    timeline.until(goal, async () => {
      const states = await Promise.all(endpoints.gateways.map(read));
      return states.every((state) => isReached(state, states[0]!)) && states[0];
    });
  timeline.act('start three gateways');
  await site.start(...GATEWAYS);
  await untilLeader(site, timeline);
  await write(0, { mode: 'auto' });
  await untilAll('the first setting', (state) => state === 'has {"mode":"auto"}');
  timeline.act('cut the network between gateway-3 and the others');
  timeline.describeLog = ({ member, to }) => (member === undefined ? undefined : `considers ${member} ${to}`);
  isCut = true;
  await untilLeader(site, timeline, 'gateway-3');
  await Promise.all([write(0, { mode: 'eco', speed: 2 }), write(2, { mode: 'boost', limit: 80 })]);
  await untilAll('the sides to differ', (state) => /"eco","speed":2}$|"boost","limit":80}; uncommitted/.test(state));
  timeline.act('heal the network');
  isCut = false;
  return `every gateway ${await untilAll('the merge', (state, first) => state === first && /speed.*limit":80}; conflict/.test(state))}.`;
}
