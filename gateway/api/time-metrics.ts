import type { Registry } from 'prom-client';
import { addCounter, addGauge, metricsNamed } from '../../core/net/http/index.ts';
import { type ClockMemberStatus, type ClockStatus, clockStatusSchema, isMaster } from '../../core/protocol/index.ts';

/** Registers the clock synchronization metrics. An unknown value is omitted rather than reported as 0. */
export function fillTimeMetrics(registry: Registry, gateway: string, time: ClockStatus): void {
  const { gauge, counter } = metricsNamed(registry, 'lattice_time');
  gauge('uncertainty_ms', 'Error bound of mesh time on this gateway', time.uncertaintyMs);
  gauge('behind_ms', 'Offset from mesh time that remains to be slewed', time.behindMs);
  gauge('frequency_ppm', 'Frequency correction relative to the monotonic clock', time.frequencyPpm);
  gauge('is_master', '1 when this gateway is the time master', Number(isMaster({ id: gateway, time })));
  gauge('round', 'Number of the last synchronization round', time.round);
  gauge('alarm', '1 while the uncertainty exceeds its limit', Number(time.isAlarmed));
  counter('steps', 'Clock steps', time.steps);
  counter('disagreements', 'Rounds in which no majority of the clocks agreed', time.disagreements);
  const kinds = Object.fromEntries(
    clockStatusSchema.shape.kind.options.map((kind) => [kind, Number(kind === time.kind)]),
  );
  gauge('kind', '1 for the current sync state: none, relative (gateways) or absolute (UTC)', kinds, 'kind');
  counter('refused', 'Rejected messages and probes', time.refused, 'reason');
  fillMembers(registry, time.members);
}

function fillMembers(registry: Registry, members: readonly ClockMemberStatus[]): void {
  const gauge = (name: string, help: string, value: (member: ClockMemberStatus) => number | undefined): void => {
    const family = addGauge(registry, `lattice_time_member_${name}`, help, ['member']);
    for (const member of members) {
      const known = value(member);
      if (known !== undefined) family.set({ member: member.name }, known);
    }
  };
  gauge('offset_ms', 'How far the member is behind mesh time', ({ behindMs }) => behindMs);
  gauge('round_trip_ms', 'Minimum round-trip time to the member', ({ roundTripMsMin }) => roundTripMsMin);
  gauge('uncertainty_ms', 'Error bound of the measured offset', ({ uncertaintyMs }) => uncertaintyMs);
  const rejected = addCounter(registry, 'lattice_time_member_rejected_total', 'Discarded clock samples', [
    'member',
    'reason',
  ]);
  for (const { name: member, impossible, contradictions } of members) {
    rejected.inc({ member, reason: 'impossible' }, impossible);
    rejected.inc({ member, reason: 'contradiction' }, contradictions);
  }
}
