import type { Registry } from 'prom-client';
import { addCounter, addGauge } from '../../core/net/http/index.ts';
import { type ClockMemberStatus, type ClockStatus, clockStatusSchema, isMaster } from '../../core/protocol/index.ts';
import type { HlcClock } from '../../core/time/index.ts';

/** Registers the clock synchronization metrics. An unknown value is omitted rather than reported as 0. */
export function fillTimeMetrics(registry: Registry, gateway: string, time: ClockStatus): void {
  const gauge = (name: string, help: string, value: number | undefined): void => {
    if (value !== undefined) addGauge(registry, `lattice_time_${name}`, help).set(value);
  };
  const counter = (name: string, help: string, value: number): void => {
    addCounter(registry, `lattice_time_${name}_total`, help).inc(value);
  };
  gauge('uncertainty_ms', 'Error bound of mesh time on this gateway', time.uncertaintyMs);
  gauge('behind_ms', 'Offset from mesh time that remains to be slewed', time.behindMs);
  gauge('frequency_ppm', 'Frequency correction relative to the monotonic clock', time.frequencyPpm);
  gauge('is_master', '1 when this gateway is the time master', Number(isMaster({ id: gateway, time })));
  gauge('round', 'Number of the last synchronization round', time.round);
  gauge('alarm', '1 while the uncertainty exceeds its limit', Number(time.isAlarmed));
  counter('steps', 'Clock steps', time.steps);
  counter('disagreements', 'Rounds in which no majority of the clocks agreed', time.disagreements);
  const kind = addGauge(
    registry,
    'lattice_time_kind',
    '1 for the current sync state: none, relative (gateways) or absolute (UTC)',
    ['kind'],
  );
  for (const each of clockStatusSchema.shape.kind.options) kind.set({ kind: each }, Number(each === time.kind));
  const refused = addCounter(registry, 'lattice_time_refused_total', 'Rejected messages and probes', ['reason']);
  for (const [reason, count] of Object.entries(time.refused)) refused.inc({ reason }, count);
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

export function fillHlcMetrics(registry: Registry, hlc: HlcClock): void {
  const driftHelp = 'How far the hybrid logical clock runs ahead of the wall clock';
  addGauge(registry, 'lattice_hlc_drift_ms', driftHelp).set(hlc.driftMs);
  const refusedHelp = 'Peer timestamps rejected as too far in the future';
  const refused = addCounter(registry, 'lattice_hlc_refused_total', refusedHelp, ['peer']);
  for (const [peer, count] of hlc.refused) refused.inc({ peer }, count);
}
