import type { FastifyInstance, FastifyPluginAsync } from 'fastify';
import { Authenticator, createSigningKey, hashPassword } from '../../../../core/auth/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { GatewaysCaller, type HttpTarget } from '../../../../core/coordination/http/caller.ts';
import { HttpCoordinator } from '../../../../core/coordination/http/coordinator.ts';
import { type ApiOptions, createApi, type TimeService } from '../../../../gateway/api/index.ts';
import { selfEnrolling } from '../../../../gateway/cluster/audit-log/index.ts';
import type { Consensus } from '../../../../gateway/cluster/bootstrap/index.ts';
import { freePort } from '../../../support/free-port.ts';
import { RaftSite, type SiteMember } from '../../../support/raft-site.ts';

export const SITE_KEY = 'the key of a site, for tests';
export const OPERATOR = { username: 'operator', password: 'the word of the operator' };
export const READER = { username: 'reader', password: 'the word of the reader' };

/** A site's gateways in this process, with built-in Raft and an HTTP API each. */
export class HttpSite {
  readonly raft: RaftSite;
  readonly #authenticator: Authenticator;
  readonly #timeOf: (name: string) => TimeService | undefined;
  readonly #moreOf: (member: SiteMember) => Promise<Extras>;
  readonly #apis = new Map<string, FastifyInstance>();
  readonly #keys = new Map<string, ReturnType<typeof createSigningKey>>();
  readonly #ports = new Map<string, number>();
  #gate: PromiseWithResolvers<void> | undefined;

  private constructor(
    raft: RaftSite,
    authenticator: Authenticator,
    timeOf: (name: string) => TimeService | undefined,
    moreOf: (member: SiteMember) => Promise<Extras>,
  ) {
    this.raft = raft;
    this.#moreOf = moreOf;
    this.#authenticator = authenticator;
    this.#timeOf = timeOf;
  }

  /** `timeOf` supplies each gateway's time service, if any. `moreOf` supplies extra API options. */
  static async start(
    count = 3,
    timeOf: (name: string) => TimeService | undefined = () => undefined,
    moreOf: (member: SiteMember) => Promise<Extras> = async () => ({}),
  ): Promise<HttpSite> {
    const accounts = [
      { username: OPERATOR.username, passwordHash: await hashPassword(OPERATOR.password), role: 'operator' as const },
      { username: READER.username, passwordHash: await hashPassword(READER.password), role: 'reader' as const },
    ];
    const authenticator = new Authenticator({ accounts, siteKey: SITE_KEY, clock: systemClock });
    const site = new HttpSite(await RaftSite.start(count), authenticator, timeOf, moreOf);
    await Promise.all(site.raft.all.map((member) => site.#serve(member)));
    await site.raft.leader();
    return site;
  }

  /** The account and the gateway URLs, starting at index `first`. */
  target(account = OPERATOR, first = 0): HttpTarget {
    const urls = [...this.#ports.values()].map((port) => `http://127.0.0.1:${port}`);
    return { gateways: [...urls.slice(first), ...urls.slice(0, first)], ...account };
  }

  url(name: string): string {
    return `http://127.0.0.1:${this.#ports.get(name)}`;
  }

  caller(account = OPERATOR, first = 0): GatewaysCaller {
    return new GatewaysCaller(this.target(account, first), { clock: systemClock, random: seededRandom('http') });
  }

  coordinator(first = 0): HttpCoordinator {
    return new HttpCoordinator(this.caller(OPERATOR, first));
  }

  async kill(name: string): Promise<void> {
    const closed = this.#apis.get(name)?.close();
    await this.raft.member(name).kill();
    await closed;
  }

  async startAgain(name: string): Promise<void> {
    await this.#serve(await this.raft.startMember(name));
  }

  /** Holds all new requests until the returned function is called. */
  hang(): () => void {
    const gate = Promise.withResolvers<void>();
    this.#gate = gate;
    return () => {
      this.#gate = undefined;
      gate.resolve();
    };
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#apis.values()].map((api) => api.close()));
    await this.raft.stop();
  }

  async #serve(member: SiteMember): Promise<void> {
    const { routes, ...options } = await this.#moreOf(member);
    const key = this.#keys.getOrInsertComputed(member.name, () => createSigningKey());
    const api = createApi({
      authenticator: this.#authenticator,
      agreement: agreementOf(member),
      author: selfEnrolling(
        { group: member.coordinator, clock: systemClock },
        { siteKey: SITE_KEY },
        {
          name: member.name,
          key,
        },
      ),
      clock: systemClock,
      status: () => Promise.reject(new Error('nobody asks')),
      health: () => ({ id: member.name, brokerUp: true, storeUp: true }),
      devices: () => [],
      device: () => undefined,
      time: this.#timeOf(member.name),
      ...options,
    });
    if (routes !== undefined) void api.register(routes);
    api.addHook('preHandler', () => this.#gate?.promise ?? Promise.resolve());
    const port = this.#ports.get(member.name) ?? (await freePort());
    this.#ports.set(member.name, port);
    await api.listen({ host: '127.0.0.1', port });
    this.#apis.set(member.name, api);
  }
}

type Extras = Partial<ApiOptions> & { routes?: FastifyPluginAsync };

function agreementOf({ coordinator, group, transport }: SiteMember): Consensus {
  return {
    driver: 'raft',
    coordinator,
    transport,
    listen: transport.address,
    onMembers: () => () => {},
    async status() {
      const { term, leader, members = [], role, commit = 0 } = group.status ?? { term: 0 };
      const isLeader = role === 'StateLeader';
      return {
        driver: 'raft',
        role: isLeader ? 'leader' : 'follower',
        term,
        commit,
        ...(leader === undefined ? {} : { leader }),
        revision: (await coordinator.status()).revision,
        members: members.map(({ name, role: own, address, match }) => ({
          name,
          role: own,
          address,
          ...(isLeader && match !== undefined ? { match } : {}),
        })),
      };
    },
    onLeadership: () => () => {},
    changeMembers: (changes, timeoutMs) => group.changeMembers(changes, timeoutMs),
    transferTo: async (name) => group.transferTo(name),
    stop: async () => {},
  };
}
