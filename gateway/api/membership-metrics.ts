import type { Registry } from 'prom-client';
import { addCounter, addGauge } from '../../core/http/index.ts';
import { type MembershipStatus, memberStateSchema } from '../../core/wire/index.ts';

const HELP: Record<string, string> = {
  sent: 'Messages to other gateways about who is there',
  probes: 'Probes of other gateways',
  probesIndirect: 'Probes that were answered by way of others, or over the connection alone',
  probesFailed: 'Probes that were not answered',
  suspicions: 'Suspicions that this gateway has raised',
  deaths: 'Gateways that this one has declared dead',
  refutations: 'Times that this gateway had to contradict that it is gone',
  stoodStill: 'Times that this process did nothing for longer than it should',
  ofNobody: 'Claims about gateways that are not agreed on, left out',
  relaysRefused: 'Pings for others that were refused',
  queueDropped: 'Updates that were dropped at the bound of the queue',
  packetsSent: 'Datagrams sent',
  packetsReceived: 'Datagrams received',
  bytesSent: 'Bytes of the datagrams sent',
  bytesReceived: 'Bytes of the datagrams received',
  framesSent: 'Messages sent over the connections between gateways',
  unsent: 'Messages for which there was no way',
};

/** Puts into a registry which gateways seem to be there, and what it took to know. */
export function fillMembershipMetrics(registry: Registry, membership: MembershipStatus): void {
  const gauge = (name: string, help: string, value: number): void => {
    addGauge(registry, `lattice_membership_${name}`, help).set(value);
  };
  const members = addGauge(registry, 'lattice_membership_members', 'Gateways that are agreed on, by how they seem', [
    'state',
  ]);
  for (const state of memberStateSchema.options) {
    members.set({ state }, membership.members.filter((member) => member.state === state).length);
  }
  gauge('found', 'Gateways that were found and are not agreed on', membership.found.length);
  gauge('local_health', 'How badly this gateway itself does: 0 is well', membership.localHealth);
  gauge('incarnation', 'Number by which this gateway contradicts what is said of it', membership.incarnation);
  gauge('queued_updates', 'Updates that wait to be passed on', membership.counters['queued'] ?? 0);
  for (const [key, help] of Object.entries(HELP)) {
    const name = `lattice_membership_${key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}_total`;
    addCounter(registry, name, help).inc(membership.counters[key] ?? 0);
  }
  const refused = addCounter(registry, 'lattice_membership_refused_total', 'Packets that were refused', ['reason']);
  for (const [reason, count] of Object.entries(membership.refused)) refused.inc({ reason }, count);
}
