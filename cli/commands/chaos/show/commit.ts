import { randomUUID } from 'node:crypto';
import { codeOf } from '../../../../core/base/errors/index.ts';
import { callGateways, findAtGateways } from '../../../../core/clients/gateway-client/index.ts';
import { FLEET } from '../../../../core/operations/desired-state.ts';
import { SITE } from '../../../../core/operations/site.ts';
import { LOOPBACK } from '../../../../core/site/local-mesh/index.ts';
import type { KeyValue } from '../../../../gateway/cluster/coordination/index.ts';
import { TRANSACTIONS_PREFIX } from '../../../../gateway/cluster/transactions/index.ts';
import type { Timeline } from '../../../views/timeline.ts';
import type { ShowSite } from './site.ts';

const SITES = ['north', 'south', 'west'];

/** Both protocols get the same fault: the coordinator dies after the other sites have voted, before it receives the last vote. */
export async function commit(site: ShowSite, timeline: Timeline): Promise<string> {
  const { gateways } = await site.plan({ gateways: 6 });
  const twoPhase = await linkSites(site, timeline, '2pc');
  const paxos = await linkSites(site, timeline, 'paxos');
  timeline.act('start three sites with two-phase commit, and three with Paxos Commit');
  await site.start(...gateways.map(({ id }) => id));
  await twoPhase.begin();
  await paxos.begin();
  await timeline.until('Paxos to decide', () => paxos.allHave('done', [1, 2]));
  timeline.act('read the pump at both south sites');
  await Promise.all([paxos.readPump(), twoPhase.readPump()]);
  if (!(await twoPhase.allHave('prepared', [1, 2]))) throw new Error('two-phase commit ended without its coordinator');
  timeline.act('restart 2pc/north');
  await site.start('gateway-1');
  await timeline.until('two-phase commit to decide', () => twoPhase.allHave('done', [0, 1, 2]));
  return 'Paxos Commit decided without its coordinator. Two-phase commit held its locks until the coordinator returned.';
}

/** Makes three of the gateways into linked sites of one gateway each. North is the coordinator. */
async function linkSites(site: ShowSite, timeline: Timeline, protocol: '2pc' | 'paxos') {
  const { endpoints, layout } = site;
  const first = protocol === '2pc' ? 0 : 3;
  const nodes = SITES.map((name, at) => ({
    name,
    ...layout.gateways[first + at]!,
    ...endpoints.gateways[first + at]!,
  }));
  /** Adds these sites' transaction records to the timeline, and returns whether each site has a record of this kind. */
  const allHave = async (kind: string, indexes: number[]): Promise<boolean> => {
    const query = { prefix: TRANSACTIONS_PREFIX };
    const found = await Promise.all(
      indexes.map((at) => callGateways(endpoints, SITE.range, { at: nodes[at]!, query })),
    );
    for (const [nth, { keyValues }] of found.entries())
      for (const record of (keyValues as KeyValue[]).sort((one, other) => one.modRevision - other.modRevision))
        if (kindOf(record) !== 'lock')
          timeline.observe(`${protocol}/${SITES[indexes[nth]!]}`, describe(record), record.key);
    return found.every(({ keyValues }) => keyValues.some((record) => kindOf(record) === kind));
  };
  let phase: 'idle' | 'voting' | 'killed' = 'idle';
  // Runs before each packet is relayed, and kills the coordinator once both other sites have stored their votes (`prepared`). A site stores
  // its vote before sending it, so the last vote cannot have passed the relay yet.
  const killOnLastVote = async (): Promise<boolean> => {
    if (phase !== 'voting' || !(await allHave('prepared', [1, 2]))) return true;
    if (phase === 'voting') timeline.act(`kill the coordinator, ${protocol}/north, before the last vote reaches it`);
    phase = 'killed';
    return site.kill(nodes[0]!.id).then(() => false);
  };
  const linkKey = randomUUID();
  for (const own of nodes) {
    const sites = [];
    for (const { name, id, peerPort } of nodes.filter((other) => other !== own)) {
      const port = [own.name, name].includes('north') ? await site.relay(peerPort, killOnLastVote) : peerPort;
      sites.push({ site: name, linkKey, gateways: [{ name: id, address: `${LOOPBACK}:${port}` }] });
    }
    const members = [{ name: own.id, address: `${LOOPBACK}:${own.peerPort}` }];
    const decision = protocol === '2pc' ? 'two-phase' : 'paxos';
    site.settings[own.id] = { site: own.name, members: [own.id], agreement: { members, sites, decision } };
  }
  const begin = (): Promise<boolean> => {
    timeline.act(`ask ${protocol}/north to set the pump to eco at all three sites`);
    phase = 'voting';
    const changes = SITES.map((name) => ({ site: name, device: 'pump', settings: { mode: 'eco' } }));
    const change = () => callGateways(endpoints, FLEET.change, { at: nodes[0]!, body: { changes } });
    return timeline.until('the votes', async () => phase === 'killed' || change().then(() => false));
  };
  const readPump = async (): Promise<void> => {
    const call = { at: nodes[1]!, params: { site: 'south', device: 'pump' } };
    const response = await findAtGateways(endpoints, FLEET.desired, call).catch(codeOf);
    timeline.observe(`${protocol}/south`, `responds: ${JSON.stringify(response) ?? 'the pump has no settings'}`);
  };
  return { begin, allHave, readPump };
}

const kindOf = ({ key }: { key: string }): string => key.slice(TRANSACTIONS_PREFIX.length).split('/')[0]!;

function describe(record: KeyValue): string {
  const { lockedKeys, promised, accepted, outcome } = JSON.parse(record.value);
  if (lockedKeys) return `voted yes, and locked ${lockedKeys.length} keys`;
  if (accepted) return `accepted "${accepted.outcome}" in Paxos round ${accepted.ballot.round}`;
  if (promised) return `promised Paxos round ${promised.round}`;
  return kindOf(record) === 'done'
    ? `applied "${outcome}", and released its locks`
    : `recorded the decision "${outcome}"`;
}
