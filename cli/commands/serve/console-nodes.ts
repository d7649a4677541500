import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../../core/base/errors/index.ts';
import { HOUR_MS } from '../../../core/base/time/index.ts';
import { isLoopback } from '../../../core/net/index.ts';
import { pinnedTo } from '../../../core/net/links/index.ts';
import type { Invitation, NodeAdmin, NodeList, Removal } from '../../../core/operations/nodes.ts';
import type { OpenToken, Revocable } from '../../../core/operations/tokens.ts';
import { coordinatorIn, siteEngines } from '../../../core/site/local-mesh/index.ts';
import { nodeRequest } from '../../../core/site/local-mesh/node-client.ts';
import type { Admission } from '../../../server/admission.ts';
import type { Audited } from '../../../server/api.ts';
import { openTokensSchema } from '../../../server/messages.ts';
import { refuse } from '../../../server/refuse.ts';
import { checkRemoval } from '../../../server/removal.ts';
import { activeNodes, apiAddress, type NodeRecord, nodeName } from '../../../server/roster.ts';
import type { SiteNode } from '../../../server/site-node.ts';
import { openSite, PENDING_AUDIT_DIRECTORY } from '../../clients/site.ts';

/** Join tokens and `lattice node remove`, for the gateway's API. It forces only the risks that the user accepted. */
export class ConsoleNodes implements NodeAdmin {
  removal: Removal | undefined;
  readonly #node: SiteNode;
  readonly #admission: Admission;
  readonly #audited: Audited;
  #isFlushing = false;

  constructor(node: SiteNode, admission: Admission, audited: Audited) {
    this.#audited = audited;
    this.#admission = admission;
    this.#node = node;
  }

  async list(): Promise<NodeList> {
    const { own, setup } = this.#node;
    const nodes = await this.#node.list();
    void this.flushAudit();
    const hasFloatingAddress = setup.state.floating?.address !== undefined;
    return { nodes, own: nodeName(own), isLoopback: isLoopback(own.host), hasFloatingAddress };
  }

  async tokens(): ReturnType<NodeAdmin['tokens']> {
    const [tokens, unreachable] = [[] as Revocable[], [] as string[]];
    const listAt = async (at: NodeRecord): Promise<void> => {
      for (const token of await this.#openTokens(at))
        tokens.push({ ...token, revoke: () => this.#openTokens(at, token.id) });
    };
    const nodes = activeNodes(this.#node.setup.state.nodes);
    await Promise.all(nodes.map((at) => listAt(at).catch(() => unreachable.push(nodeName(at)))));
    return { tokens, unreachable: unreachable.sort() };
  }

  #openTokens(at: NodeRecord, revoke?: string): Promise<OpenToken[]> {
    if (at.number === this.#node.own.number) return this.#admission.openTokens(revoke);
    const trust = { ...this.#node.tls, servername: nodeName(at), ...pinnedTo(at.keyPin) };
    return nodeRequest(`https://${apiAddress(at)}/v1/sync/tokens`, {
      ...trust,
      body: { revoke },
      schema: openTokensSchema,
    });
  }

  async invite(replace: string | undefined, actor: Record<string, string>): Promise<Invitation> {
    const risks = replace ? await this.#risksOf([replace]) : [];
    const act = { act: 'token.create', details: { ttlMs: HOUR_MS, ...actor, ...(replace && { replace }) } };
    const create = () => this.#admission.createToken(HOUR_MS, actor['by'] ?? '');
    const { token, expiresAt } = await this.#audited(act, create);
    const sudo = process.env['LATTICE_SERVICE_DATA'] ? 'sudo ' : '';
    return {
      command: `${sudo}lattice serve --join ${token}${replace ? ` --replace ${replace}` : ''}`,
      expiresAt,
      risks,
    };
  }

  startRemoval(names: string[], accepted: string[], actor: Record<string, string>): void {
    if (this.removal?.state === 'running') refuse(`Wait until ${this.removal.names.join(', ')} has been removed.`);
    this.removal = { names, state: 'running' };
    void this.#remove(names, accepted, actor)
      .catch((error: unknown): Removal => ({ names, state: 'failed', problem: messageOf(error) }))
      .then((removal) => (this.removal = removal));
  }

  async #remove(names: string[], accepted: string[], actor: Record<string, string>): Promise<Removal> {
    const { dataDir } = this.#node.setup;
    let risks = await this.#risksOf(names);
    const isAccepted = (): boolean => risks.every((risk) => accepted.includes(risk));
    if (isAccepted()) {
      const { warnOfOnlyCopies } = await import('../../offline/drain/only-copies.ts');
      const damage = `The other nodes have damaged files, so ${names.join(', ')} may hold the only copy of some readings.`;
      // Reading the stores can take minutes, in which a node may come back or fail.
      risks = [...((await warnOfOnlyCopies(dataDir, names)) ? [damage] : []), ...(await this.#risksOf(names))];
    }
    if (!isAccepted()) return { names, state: 'unconfirmed', risks };
    const force = risks.length > 0;
    const act = { act: 'node.remove', details: { names, force, ...actor } };
    await this.#audited(act, () => this.#admission.remove(names, force));
    void this.flushAudit();
    return { names, state: 'removed' };
  }

  /** Throws if no confirmation would make the removal safe. */
  async #risksOf(names: string[]): Promise<string[]> {
    const nodes = await this.#node.list();
    const running = nodes.find(({ name, online }) => online && names.includes(name));
    if (running) refuse(`${running.name} is online. Drain and stop it first.`);
    return checkRemoval(nodes, names, true, coordinatorIn(siteEngines(this.#node.setup.settings)) !== undefined);
  }

  /** Appends the audit entries that commands on this machine deferred, since few commands write entries themselves. */
  async flushAudit(): Promise<void> {
    if (this.#isFlushing || !existsSync(join(this.#node.setup.dataDir, PENDING_AUDIT_DIRECTORY))) return;
    this.#isFlushing = true;
    try {
      const { flushDeferredAudit } = await import('../../offline/audit-log.ts');
      await flushDeferredAudit(openSite({ data: this.#node.setup.dataDir, json: false }));
    } catch (error) {
      this.#node.log.info({ reason: messageOf(error) }, 'audit entries are still deferred');
    }
    this.#isFlushing = false;
  }
}
