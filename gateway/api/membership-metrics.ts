import type { Registry } from 'prom-client';
import { addGauge, metricsNamed } from '../../core/net/http/index.ts';
import { type MembershipStatus, memberStateSchema } from '../../core/protocol/index.ts';

const HELP: Record<string, string> = {
  sent: 'SWIM messages sent',
  probes: 'Probes of other gateways',
  probesIndirect: 'Probes acknowledged only indirectly or over TCP',
  probesFailed: 'Probes that timed out',
  suspicions: 'Suspicions that this gateway has raised',
  deaths: 'Gateways that this one has declared dead',
  refutations: 'Reports of its own failure that this gateway refuted',
  stoodStill: 'Stalls of this process',
  ofNobody: 'Ignored updates about non-members',
  relaysRefused: 'Rejected indirect probe requests',
  queueDropped: 'Gossip updates dropped at the queue limit',
  packetsSent: 'Datagrams sent',
  packetsReceived: 'Datagrams received',
  bytesSent: 'Bytes of the datagrams sent',
  bytesReceived: 'Bytes of the datagrams received',
  framesSent: 'Messages sent over TCP',
  unsent: 'Messages not sent for lack of a route',
};

export function fillMembershipMetrics(registry: Registry, membership: MembershipStatus): void {
  const { gauge, counter } = metricsNamed(registry, 'lattice_membership');
  const members = addGauge(registry, 'lattice_membership_members', 'Cluster members, by SWIM state', ['state']);
  for (const state of memberStateSchema.options) {
    members.set({ state }, membership.members.filter((member) => member.state === state).length);
  }
  gauge('found', 'Discovered gateways that are not members', membership.found.length);
  gauge('local_health', 'Lifeguard local health score; 0 is healthy', membership.localHealth);
  gauge('incarnation', 'SWIM incarnation number', membership.incarnation);
  gauge('queued_updates', 'Queued gossip updates', membership.counters['queued'] ?? 0);
  for (const [key, help] of Object.entries(HELP)) {
    const name = key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    counter(name, help, membership.counters[key] ?? 0);
  }
  counter('refused', 'Rejected packets', membership.refused, 'reason');
}
