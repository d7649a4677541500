import { type AccountDirectory, type Authority, issuerOf } from '../core/auth/index.ts';
import { LatticeError, messageOf } from '../core/base/errors/index.ts';
import { serial } from '../core/base/structures/serial.ts';
import { systemClock } from '../core/base/time/index.ts';
import { withoutLogin } from '../core/clients/store-client/index.ts';
import { hostOf, isLoopback } from '../core/net/index.ts';
import { keyPinOf } from '../core/net/links/index.ts';
import { fingerprintOf, issueCertificate, readSiteAuthority } from '../core/net/tls/index.ts';
import type { NodeView } from '../core/operations/node-api.ts';
import type { OpenToken } from '../core/operations/tokens.ts';
import {
  assertKeyNotReplaced,
  brokerUrlsOf,
  COORDINATOR_DRIVERS,
  COORDINATORS,
  type CoordinatorDriver,
  coordinatorIn,
  readSecrets,
  SITE,
  siteDirOf,
  siteEngines,
  tlsOf,
} from '../core/site/local-mesh/index.ts';
import { nodeFile } from './folder.ts';
import type { JoinRequest, JoinResponse, OfflineNode } from './messages.ts';
import { NODE_API } from './operations.ts';
import { siteLayout } from './plan.ts';
import { refuse } from './refuse.ts';
import { checkRemoval } from './removal.ts';
import { activeNodes, apiAddress, NODES_MAX, nodeName } from './roster.ts';
import { sharedSettings } from './shared-settings.ts';
import type { SiteNode } from './site-node.ts';
import { encodeToken, isLocalToken, TokenStore } from './tokens.ts';

const TOKEN_ADDRESSES_MAX = 4;
/** How long a join waits for a quorum: long enough for an election that the previous join caused. */
const QUORUM_TIMEOUT_MS = 20_000;

export class Admission {
  readonly #node: SiteNode;
  readonly #directory: AccountDirectory;
  readonly #tokens: TokenStore;
  readonly #inTurn = serial();

  constructor(node: SiteNode, directory: AccountDirectory) {
    this.#directory = directory;
    this.#node = node;
    this.#tokens = new TokenStore(nodeFile(node.setup.dataDir, 'tokens.json'), systemClock);
  }

  async createToken(
    ttlMs: number,
    by: string,
  ): Promise<{ token: string; expiresAt: string; id: string; isLocal: boolean }> {
    const { own, setup, tls } = this.#node;
    const issuer = issuerOf(by, await this.#authority());
    const { id, secret, expiresMs } = await this.#inTurn(() => this.#tokens.create(ttlMs, issuer));
    const at = setup.network.deviceHosts.slice(0, TOKEN_ADDRESSES_MAX).map((host) => apiAddress({ ...own, host }));
    const token = encodeToken({ node: nodeName(own), at, ca: fingerprintOf(tls.ca), key: own.keyPin, secret });
    return { token, expiresAt: new Date(expiresMs).toISOString(), id, isLocal: isLocalToken({ at }) };
  }

  /** This node's open tokens, after revoking the one with the given id. */
  async openTokens(revoke?: string): Promise<OpenToken[]> {
    if (revoke !== undefined) await this.#inTurn(() => this.#tokens.revoke(revoke));
    const open = await this.#tokens.open(await this.#authority());
    return open.map((token) => ({ ...token, kind: 'join', subject: nodeName(this.#node.own) }));
  }

  /** The nodes that the holder of a valid token can replace. */
  async offline(secret: string): Promise<OfflineNode[]> {
    await this.#inTurn(() => this.#tokens.check(secret, () => this.#authority()));
    const nodes = await this.#node.list();
    return nodes.flatMap(({ name, hostname, address, online, mismatch }) => {
      try {
        return online || mismatch ? [] : { name, hostname, address, risks: this.#checkRemoval(nodes, [name], true) };
      } catch {
        // Too many nodes are offline to remove only this one.
        return [];
      }
    });
  }

  /** Admits a new node. `reachedAt` is the local address that it connected to. A refused request leaves the token valid. */
  join(
    { secret, publicKey, node: joining, replace, ...wanted }: JoinRequest,
    reachedAt: string,
  ): Promise<JoinResponse> {
    const node = this.#node;
    const { setup } = node;
    return this.#inTurn(async () => {
      const authority = readSiteAuthority(siteDirOf(setup.dataDir));
      const {
        number,
        cert,
        name,
        siteKey,
        by = null,
      } = await this.#tokens.redeem(secret, this.#currentAuthority, async () => {
        const { siteKey } = setup.secrets;
        this.#checkJoining(joining, replace);
        this.#checkSite(wanted.site);
        this.#checkEngines(joining, wanted);
        if (replace !== undefined) await this.#replace(replace);
        const number = await this.#claimNumber();
        const name = nodeName({ number });
        return { number, name, siteKey, ...(await issueCertificate({ ...authority, name, publicKey })) };
      });
      const details = { name, host: joining.host, replace: replace ?? null, issuer: by };
      await node.parts.requestAudit?.record({ act: NODE_API.join.audit, details });
      // If this machine has several addresses, advertise the one that the first joining node connected to.
      if (activeNodes(setup.state.nodes).length === 1 && setup.network.deviceHosts.indexOf(reachedAt) > 0)
        await node.prefer(reachedAt);
      // The audit entry waits for a quorum, which can outlast the token's site key.
      assertKeyNotReplaced(setup.dataDir, siteKey);
      await node.merge([{ number, revision: 0, ...joining, keyPin: keyPinOf(publicKey) }]);
      const { siteId, nodes, floating } = setup.state;
      const secrets = readSecrets(setup.dataDir) ?? setup.secrets;
      return {
        siteId,
        nodes,
        floating,
        own: number,
        cert,
        caKey: authority.caKey,
        secrets,
        settings: sharedSettings(setup.settings),
        engines: setup.settings.engines,
      };
    });
  }

  /**
   * Removes the nodes, then waits for the remaining ones to restart their services. Otherwise a restarting gateway could interrupt the
   * user's next command, such as `lattice gap ack`. Resolves with the risks that `force` accepted.
   */
  async remove(names: readonly string[], force: boolean): Promise<string[]> {
    const risks = await this.#inTurn(async () => this.#remove(await this.#node.list(), names, force));
    await this.#node.awaitReconfiguredPeers();
    return risks;
  }

  async #authority(): Promise<Authority> {
    await this.#node.keys.refresh();
    return { keys: this.#node.keys.current, directory: this.#directory };
  }

  /** Asks the other nodes for their keys and the brokers for their accounts, since this node may have been offline until a moment ago. */
  readonly #currentAuthority = async (): Promise<Authority> => {
    await this.#node.list();
    await this.#node.apply();
    const { setup } = this.#node;
    const layout = siteLayout(setup);
    const brokers = { site: layout.site, brokers: brokerUrlsOf(layout), tls: tlsOf(layout, setup.dataDir) };
    const { listAccounts } = await import('../gateway/admin/accounts.ts');
    // The cached accounts decide if no broker is online, as when the joining node replaces the only one.
    const site = { ...brokers, siteKey: setup.secrets.siteKey, accounts: [] };
    const current = await listAccounts(site, { groups: ['users'] }).catch(() => {});
    for (const [name, record] of current?.records ?? []) this.#directory.setRecord(name, record);
    return this.#authority();
  };

  async #replace(name: string): Promise<void> {
    // An earlier attempt may have removed it and then failed.
    if (this.#node.setup.state.nodes.some((each) => each.isRemoved && nodeName(each) === name)) return;
    const nodes = await this.#node.list();
    if (nodes.some((each) => each.name === name && (each.online || each.mismatch)))
      refuse(`${name} is online. Stop it first.`);
    await this.#remove(nodes, [name], true);
  }

  async #remove(nodes: readonly NodeView[], names: readonly string[], force: boolean): Promise<string[]> {
    const node = this.#node;
    const risks = this.#checkRemoval(nodes, names, force);
    if (names.includes(nodeName(node.own))) refuse('A node cannot remove itself, and no other node responded.');
    const leaving = node.setup.state.nodes.filter((each) => names.includes(nodeName(each)));
    await node.merge(leaving.map((each) => ({ ...each, isRemoved: true })));
    await node.apply();
    return risks;
  }

  #checkRemoval(nodes: readonly NodeView[], names: readonly string[], force: boolean): string[] {
    return checkRemoval(nodes, names, force, coordinatorIn(siteEngines(this.#node.setup.settings)) !== undefined);
  }

  #checkSite(wanted: string | undefined): void {
    const { site = SITE } = this.#node.setup.secrets;
    if (wanted && wanted !== site) refuse(`The token is for the site ${site}, not ${wanted}. Omit --site to join it.`);
  }

  #checkJoining(joining: JoinRequest['node'], replace: string | undefined): void {
    const { own, setup } = this.#node;
    const nodes = activeNodes(setup.state.nodes).filter((each) => nodeName(each) !== replace);
    if (nodes.length >= NODES_MAX) refuse(`A site has at most ${NODES_MAX} nodes.`);
    if (isLoopback(joining.host) !== isLoopback(own.host)) {
      refuse(
        `${nodeName(own)} is at ${own.host} and the new node at ${joining.host}. Start both with --listen 0.0.0.0.`,
      );
    }
    const floating = setup.state.floating?.address;
    if (joining.host === floating) refuse(`${floating} is the site's floating address; give the new node another one.`);
    if (floating !== undefined && joining.roles.includes('broker') && joining.portBase !== own.portBase)
      refuse(
        `A floating address needs the same ports on every node. Use the --port-base of ${nodeName(own)}: ${own.portBase ?? 'none'}.`,
      );
    const previous = nodes.find((each) => apiAddress(each) === apiAddress(joining));
    if (previous === undefined) return;
    const name = nodeName(previous);
    refuse(
      `${name} has the address ${apiAddress(joining)}. If this machine replaces it, add --replace ${name}, or run \`lattice node remove ${name}\` first. The token stays valid.`,
    );
  }

  #checkEngines(joining: JoinRequest['node'], wanted: Pick<JoinRequest, 'store' | CoordinatorDriver>): void {
    const { own, setup } = this.#node;
    const engines = siteEngines(setup.settings);
    const { store } = engines;
    const coordinator = coordinatorIn(engines);
    const members = coordinator?.entry.endpoints ?? [];
    if (wanted.store !== undefined && wanted.store !== (store && withoutLogin(store.url)))
      refuse(`The site's store is not ${wanted.store}. Leave out --store: a joining node gets the site's.`);
    for (const driver of COORDINATOR_DRIVERS) {
      if (wanted[driver]?.length && !wanted[driver].some((member) => members.includes(member)))
        refuse(
          `The site does not use that ${COORDINATORS[driver]} cluster. Leave out --${driver}: a joining node gets the site's.`,
        );
    }
    const hostIn = (member: string): string => hostOf(member.includes('://') ? member : `http://${member}`);
    const local = [store?.url, store?.queryUrl, ...members].find((url) => url && isLoopback(hostIn(url)));
    if (local === undefined || joining.host === own.host || isLoopback(joining.host)) return;
    refuse(
      `The new node could not reach ${members.includes(local) && engines.zookeeper ? local : withoutLogin(local)}. Restart ${nodeName(own)} with an address that other machines can use in --store or --${coordinator?.driver ?? 'etcd'}.`,
    );
  }

  /** Reserves the next free node number in the site's KV store, so that concurrent joins never get the same number. */
  async #claimNumber(): Promise<number> {
    const node = this.#node;
    await node.apply();
    const coordinator = node.parts.agreement?.coordinator ?? refuse(`${nodeName(node.own)} runs no gateway.`);
    for (let number = Math.max(...node.setup.state.nodes.map((each) => each.number)) + 1; ; number++) {
      const key = `lattice/nodes/${number}`;
      const { succeeded } = await coordinator
        .transaction(
          {
            compare: [{ key, target: 'createRevision', op: '=', value: 0 }],
            success: [{ op: 'put', key, value: nodeName(node.own) }],
            failure: [],
          },
          { timeoutMs: QUORUM_TIMEOUT_MS },
        )
        .catch((cause: unknown) => {
          const engine = coordinatorIn(siteEngines(node.setup.settings));
          const detail = `A join needs ${engine ? `${engine.title}: start its members` : 'a Raft quorum: start or remove the offline nodes'}, then use the same token again. ${messageOf(cause)}`;
          throw new LatticeError('COORDINATION_UNAVAILABLE', detail, { cause });
        });
      if (succeeded) return number;
    }
  }
}
