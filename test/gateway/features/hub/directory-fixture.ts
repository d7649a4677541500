import { decodeJson } from '../../../../core/base/bytes/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { stateSectionSchema } from '../../../../core/hub/state.ts';
import { StateSender } from '../../../../core/hub/state-sender.ts';
import type { HubMember } from '../../../../core/operations/hub.ts';
import { State } from '../../../../gateway/cluster/crdt/core/index.ts';
import { SiteDirectory } from '../../../../gateway/features/hub/directory.ts';
import { NodeStates } from '../../../../gateway/features/hub/node-states.ts';
import { PastDescriptions } from '../../../../gateway/features/hub/past-descriptions.ts';

export const ABOUT = { version: '1', timeZone: 'Europe/Berlin', heartbeatMs: 20_000, nodes: [], problems: [] };

/** A hub node's directory of connected sites, backed by an in-memory CRDT replica. */
export class TestHub {
  readonly members = new Map<string, HubMember>();
  readonly clock: VirtualClock;
  readonly state: State;
  nodes!: NodeStates;
  directory!: SiteDirectory;

  constructor(clock = new VirtualClock(), replica = 'hub/a') {
    this.clock = clock;
    this.state = new State({ replica, stampMs: () => clock.wallMs() });
    this.restart();
  }

  restart(): void {
    const { state, clock } = this;
    this.nodes?.stop();
    const shared: ConstructorParameters<typeof NodeStates>[0] = {
      state,
      write: (place, value) => void state.write(place, value),
    };
    this.nodes = new NodeStates(shared, clock);
    const members = { get: (name: string) => this.members.get(name), list: () => [...this.members.values()] };
    this.directory = new SiteDirectory({ nodes: this.nodes, past: new PastDescriptions(shared), members, clock });
  }

  admit(name: string, state: HubMember['state'] = 'connected'): void {
    this.members.set(name, {
      name,
      id: name,
      state,
      invitedMs: 0,
      expiresMs: 0,
      connectedMs: this.clock.wallMs(),
      quota: {},
    });
  }

  receive(site: string, node: string, body: Uint8Array): Uint8Array {
    if (!this.members.has(site)) this.admit(site);
    return this.nodes.apply(site, node, stateSectionSchema.parse(decodeJson(body)));
  }

  /** Sends a node's whole state. */
  report(site: string, items: Record<string, unknown> = {}, node = 'a'): boolean {
    const all = Object.entries({ about: ABOUT, ...items }).map(([key, item]) => [key, JSON.stringify(item)] as const);
    const piece = new StateSender().next(new Map(all), Number.POSITIVE_INFINITY)!;
    return piece.onAck(this.receive(site, node, piece.body));
  }

  describe(site: string) {
    return this.directory.describe(this.members.get(site)!);
  }
}
