import { join } from 'node:path';
import pino from 'pino';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { systemRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { parseMeshTopic } from '../../../../core/protocol/index.ts';
import { beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import { SharedState } from '../../../../gateway/cluster/crdt/index.ts';
import { ShadowService, type Shadows } from '../../../../gateway/devices/shadows/index.ts';
import { RaftSite, type SiteMember } from '../../../support/raft-site.ts';

const AUTHOR = { name: 'root', key: createSigningKey() };
const SITE = 'home';

export interface Told {
  by: string;
  device: string;
  kind: string;
  message: Record<string, unknown>;
}

interface Gateway {
  shared: SharedState;
  service: ShadowService;
}

/** Three gateways with real Raft, shared state and shadows, on a network that can be partitioned. The first owns all devices. */
export class PartedSite {
  readonly told: Told[] = [];
  readonly #gateways = new Map<string, Gateway>();
  readonly #site: RaftSite;
  #away: string | undefined;

  private constructor(site: RaftSite) {
    this.#site = site;
  }

  static async start(): Promise<PartedSite> {
    const site = new PartedSite(await RaftSite.start(3));
    const { coordinator } = await site.#site.leader();
    await beginAuditLog({ group: coordinator, clock: systemClock, author: AUTHOR });
    await Promise.all(site.#site.all.map((member) => site.#open(member)));
    const names = [...site.#gateways.keys()];
    for (const [name, { shared }] of site.#gateways) {
      const others = names.filter((other) => other !== name);
      shared.setPeers(others, others);
    }
    return site;
  }

  shadows(gateway: string): Shadows {
    return this.of(gateway).service.shadows;
  }

  of(gateway: string): Gateway {
    return this.#gateways.get(gateway) as Gateway;
  }

  /** Isolates this gateway from the others. */
  part(gateway: string): void {
    this.#away = gateway;
    for (const name of this.#gateways.keys()) if (name !== gateway) this.#site.cut(gateway, name);
  }

  mend(): void {
    this.#away = undefined;
    this.#site.mend();
  }

  toldOf(kind: string): Told[] {
    return this.told.filter((each) => each.kind === kind);
  }

  async stop(): Promise<void> {
    for (const { service } of this.#gateways.values()) await service.stop();
    for (const { shared } of this.#gateways.values()) await shared.stop();
    await this.#site.stop();
  }

  async #open({ name, transport, coordinator, group }: SiteMember): Promise<void> {
    const log = pino({ level: 'silent' });
    const shared = await SharedState.open({
      site: SITE,
      name,
      clock: systemClock,
      random: systemRandom(),
      log,
      hlc: transport.hlc,
      directory: join(this.#site.folder, `${name}-state`),
      link: {
        send: (to, message) => {
          if (this.#away !== name && this.#away !== to) {
            setImmediate(() => this.#gateways.get(to)?.shared.receive(name, message));
          }
        },
      },
      flushIntervalMs: 5,
      pullIntervalMs: 100,
      docsMax: 5_000,
      isAgreed: () => true,
    });
    const onLeadership = (listener: (token: number | undefined) => void): (() => void) => {
      const tell = (): void => {
        const { role, term } = group.status ?? {};
        listener(role === 'StateLeader' ? term : undefined);
      };
      group.on('role', tell);
      tell();
      return () => group.off('role', tell);
    };
    const service = new ShadowService({
      site: SITE,
      otherSites: ['south'],
      shared,
      author: AUTHOR,
      clock: systemClock,
      random: systemRandom(),
      log,
      agreement: { coordinator, onLeadership },
      isOwner: () => name === 'gateway-1',
      isOffline: (_site, device) => device.startsWith('away'),
      publish: async (topic, payload) => {
        const { device, kind } = parseMeshTopic(topic) ?? { device: '', kind: '' };
        this.told.push({ by: name, device, kind, message: JSON.parse(payload) });
      },
    });
    this.#gateways.set(name, { shared, service });
    shared.start();
    service.start();
  }
}
