import { withoutUrls } from '../../../../core/base/errors/index.ts';
import { HttpClient, outputOf, readStoreDamage } from '../../../../core/clients/store-client/index.ts';
import { clockFaults, type GatewayStatus, shardOf } from '../../../../core/protocol/index.ts';
import type { Needs } from '../../../wiring/index.ts';

const STORE_TIMEOUT_MS = 2_000;
/** The longest that a broker may go without a health report. Reports pass through its journal, so they stop if that cannot be written. */
const HEALTH_AGE_MS_MAX = 60_000;

type Given = Needs<'readings'>;

/** The findings of `lattice status` that one node can see. */
export async function problemsOf({ config, clock, readings }: Given, status: GatewayStatus): Promise<string[]> {
  const { id, account, agreement, delivery, membership, stores = [], problems = [] } = status;
  const nodeOf = (part: string): string => config.machines?.[part] ?? part;
  const http =
    outputOf(config.store).isEmbedded && new HttpClient({ ...config.store, timeoutMs: STORE_TIMEOUT_MS }, { clock });
  const origins = delivery?.origins ?? [];
  const brokers = origins
    .flatMap(({ broker, state }) => (state === 'up' && readings.brokerHealth.get(broker)) || [])
    .filter(({ node }) => status.shards.includes(shardOf(config.site, node)));
  const found = [
    ...membership.members.map(({ name, state }) => ['dead', 'left'].includes(state) && `${nodeOf(name)} is down.`),
    !status.brokerUp && `${nodeOf(id)} cannot reach a broker.`,
    status.buffer.refuses && `${nodeOf(id)} has stopped taking readings: ${status.buffer.refuses}`,
    stores.some(({ isUp }) => !isUp) && `${nodeOf(id)} cannot write to a store.`,
    ...origins.map(({ broker, state, recovered }) =>
      state === 'lost'
        ? recovered === false && `Readings that ${nodeOf(broker)} held may be lost.`
        : state !== 'up' && `${nodeOf(broker)} is down.`,
    ),
    ...brokers.flatMap(({ node, heardMs, isDraining, journalFault, replication, links, problems = [] }) => [
      clock.monotonicMs() - heardMs > HEALTH_AGE_MS_MAX && `${nodeOf(node)} has stopped passing on messages.`,
      isDraining && `${nodeOf(node)} is drained, so devices cannot connect to it.`,
      journalFault && `${nodeOf(node)} cannot write its journal (${journalFault}).`,
      replication?.state === 'single' && links.length > 0 && `${nodeOf(node)} has no second copy of new readings.`,
      replication?.state === 'stopped' && `${nodeOf(node)} refuses devices until it has a second copy.`,
      ...problems.map(({ reason }) => reason),
    ]),
    agreement.role === 'client' && agreement.reason && `${nodeOf(id)} cannot use ${agreement.driver}.`,
    ...problems.map(({ reason }) => reason),
    ...(http ? await readStoreDamage(http).finally(() => http.close()) : []),
    ...clockFaults([status]).map(({ fault, text }) => fault === 'wrong' && `${text}.`),
    delivery?.gaps.some(({ acknowledged }) => !acknowledged) && 'The site has lost readings.',
    (account.missing > 0 || account.lost > 0) && 'Some readings of devices have not arrived.',
    Boolean(status.deadLetters) && 'The site has rejected messages.',
  ];
  return [...new Set(found.flatMap((text) => (text ? withoutUrls(text) : [])))];
}
