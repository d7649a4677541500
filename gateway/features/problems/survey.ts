import { z } from 'zod';
import { gatewayStatusSchema, meshAccount, meshDelivery } from '../../../core/protocol/index.ts';
import { brokerHealthSchema } from '../../../core/protocol/status/health.ts';
import type { SiteFacts } from '../../../core/protocol/verdict.ts';
import { readStoreGap } from '../../../core/site/local-mesh/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import { defineMethod, Rpc } from '../../cluster/transport/rpc/index.ts';
import { holdsFloatingAddress, type Needs } from '../../wiring/index.ts';
import type { DiskWatch } from './disk-watch.ts';
import { StoreCheck } from './store-check.ts';

const TIMEOUT_MS = 10_000;
const HEALTH_AGE_MS_MAX = 30_000;

const nodeSchema = z.object({
  status: gatewayStatusSchema,
  /** The health reports that this gateway has received. Each broker's report reaches only one gateway, chosen by the broker's name. */
  brokers: z.array(brokerHealthSchema),
  holdsAddress: z.boolean().optional(),
  storeLacksAcknowledged: z.number(),
  /** The missing readings that `lattice status` last reported on this node. */
  storeLacksReported: z.number().optional(),
  fullInDays: z.number().optional(),
});
type NodeFacts = z.infer<typeof nodeSchema>;
const FACTS = defineMethod({ name: 'problems.facts', request: z.null(), reply: nodeSchema });
const CLEARED = defineMethod({ name: 'problems.cleared', request: z.int(), reply: z.int() });

export interface Surveyed {
  facts: SiteFacts;
  nodes: NodeFacts[];
  /** The brokers and gateways whose own problems are unknown. */
  unheard: string[];
}

type Given = Needs<'connected' | 'deps' | 'expiry' | 'readings' | 'status' | 'store'>;

/** Collects the same facts as `lattice status`, over the gateways' own connections, which need no broker, store, disk or quorum. */
export class Survey {
  readonly #site: Given;
  readonly #disk: DiskWatch;
  readonly #store: StoreCheck;
  readonly #rpc: Rpc;

  constructor(site: Given, transport: Transport, disk: DiskWatch) {
    [this.#site, this.#disk, this.#store] = [site, disk, new StoreCheck(site)];
    const [random, limits] = [site.deps.random.fork('problems'), { answerAgeMsMax: TIMEOUT_MS }];
    this.#rpc = new Rpc({ ...site.deps, random, limits, transport, channel: 'problems' });
    this.#rpc.handle(FACTS, () => this.#own());
    this.#rpc.handle(CLEARED, (cleared) => site.readings.recovered.delivery.clearSuspects(cleared));
  }

  /** Exchanges the number of cleared suspects with `peers`, so that it outlives any one gateway. A peer that is down asks when it starts. */
  async shareCleared(peers: string[]): Promise<void> {
    const { delivery } = this.#site.readings.recovered;
    const exchange = async (peer: string): Promise<number> =>
      delivery.clearSuspects(await this.#rpc.call(peer, CLEARED, delivery.clearedSuspects, { deadlineMs: TIMEOUT_MS }));
    await Promise.allSettled(peers.map(exchange));
  }

  /** `peers` are the other gateways that are up. */
  async run(peers: string[]): Promise<Surveyed> {
    const { id: own, members, machines } = this.#site.config;
    const ask = (peer: string) => this.#rpc.call(peer, FACTS, null, { deadlineMs: TIMEOUT_MS }).catch(() => []);
    const nodes = (await Promise.all([this.#own(), ...peers.map(ask)])).flat();
    // A peer may be up and not reply. The shards and brokers that it would have reported must then not be counted as unowned or down.
    const isPartial = nodes.length <= peers.length;
    const gateways = nodes.map(({ status }) => status);
    const [delivery, { account, unowned }] = [meshDelivery(gateways), meshAccount(gateways)];
    const origins = delivery?.origins.filter(({ state }) => state !== 'lost') ?? [];
    const brokers = machines
      ? Object.keys(machines).filter((id) => id.startsWith('broker'))
      : origins.map(({ broker }) => broker);
    const healths = new Map(nodes.flatMap((node) => node.brokers).map((health) => [health.node, health]));
    const silent = brokers.filter((id) => !healths.has(id));
    const mayBeUp = (id: string): boolean =>
      (isPartial || unowned > 0) && origins.some(({ broker, state }) => broker === id && state === 'up');
    const hasFailedWrites = gateways.some(({ stores }) => stores?.some(({ isUp }) => !isUp));
    const holders = nodes.filter(({ holdsAddress }) => holdsAddress).length;
    const storeLacksAcknowledged = Math.max(...nodes.map((node) => node.storeLacksAcknowledged));
    const facts: SiteFacts = {
      brokers: Array.from(healths, ([id, health]) => ({ id, ...health })),
      brokersDown: silent.flatMap((id) => (mayBeUp(id) ? [] : { id })),
      gateways,
      gatewaysDown: members.flatMap((id) => (id === own || peers.includes(id) ? [] : { id })),
      delivery,
      account,
      unownedShards: isPartial ? 0 : unowned,
      storeProblems: await this.#store.damage(hasFailedWrites),
      storeLacks: await this.#store.lacks({ account, delivery }, storeLacksAcknowledged),
      storeLacksAcknowledged,
      storeError: hasFailedWrites ? await this.#store.queryError() : undefined,
      ...(!isPartial &&
        nodes[0]?.holdsAddress !== undefined &&
        holders !== 1 && { floatingFault: `${holders} holders` }),
    };
    return { facts, nodes, unheard: [...silent, ...members.filter((name) => !gateways.some(({ id }) => id === name))] };
  }

  stop(): void {
    this.#rpc.stop();
  }

  async #own(): Promise<NodeFacts> {
    const { config, clock, readings } = this.#site;
    const gap = readStoreGap(config.admin?.meshDir ?? config.dataDir);
    return {
      status: await this.#site.status({ syncs: false }),
      brokers: [...readings.brokerHealth.values()].filter(
        ({ heardMs }) => clock.monotonicMs() - heardMs < HEALTH_AGE_MS_MAX,
      ),
      holdsAddress: holdsFloatingAddress(this.#site),
      storeLacksAcknowledged: gap.acknowledged,
      storeLacksReported: gap.reported?.readings,
      fullInDays: this.#disk.fullInDays,
    };
  }
}
