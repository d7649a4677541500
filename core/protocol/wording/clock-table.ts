import type { ClockMemberStatus, ClockStatus } from '../status/clock-status.ts';
import { pinnedText, wrongTimeText } from './wrong-time.ts';

/** `time` is absent for a gateway that did not respond. */
export interface NamedClock {
  id: string;
  time?: ClockStatus | undefined;
}

type Measured = Partial<Pick<ClockMemberStatus, 'path' | 'roundTripMsMin' | 'samples' | 'verdict'>>;

/** A gateway's own clock status, combined with the master's measurements. */
export interface ClockRow extends Measured {
  id: string;
  isMaster: boolean;
  kind: ClockStatus['kind'];
  /** The master's measurement if available, else the clock's own remaining slew. */
  behindMs: number;
  /** Undefined while unknown. */
  uncertaintyMs: number | undefined;
  frequencyPpm: number;
  isAlarmed: boolean;
  /** A note that an operator set mesh time, without a final full stop. */
  pinned?: string;
  /** Non-zero counts of rejected messages and unusable probes, by reason. */
  refused: Record<string, number>;
}

export function isMaster({ id, time }: NamedClock): boolean {
  return time?.master === id;
}

/** If two gateways claim to be master, as during a leader change, the later term wins. */
export function masterOf<T extends NamedClock>(clocks: readonly T[]): (T & { time: ClockStatus }) | undefined {
  return withTime(clocks)
    .filter(isMaster)
    .toSorted((a, b) => b.time.term - a.time.term)[0];
}

export function clockRows(clocks: readonly NamedClock[]): ClockRow[] {
  const master = masterOf(clocks);
  return withTime(clocks).map(({ id, time }) => {
    const measured = id === master?.id ? undefined : master?.time.members.find(({ name }) => name === id);
    const { path, roundTripMsMin, samples, verdict, impossible = 0, contradictions = 0 } = measured ?? {};
    return {
      id,
      isMaster: id === master?.id,
      kind: time.kind,
      behindMs: measured?.behindMs ?? time.behindMs,
      uncertaintyMs: time.uncertaintyMs,
      frequencyPpm: time.frequencyPpm,
      isAlarmed: time.isAlarmed,
      refused: nonZero({ ...time.refused, impossible, contradictions }),
      ...(time.isPinned && { pinned: pinnedText(id, time) }),
      ...(path && { path }),
      ...(verdict && { verdict }),
      ...(roundTripMsMin !== undefined && { roundTripMsMin }),
      ...(samples !== undefined && { samples }),
    };
  });
}

export interface ClockFault {
  id: string;
  fault: 'unsynchronised' | 'alarmed' | 'apart' | 'wrong';
  /** A readable description, without a final full stop. */
  text: string;
}

export function clockFaults(clocks: readonly NamedClock[]): ClockFault[] {
  const wrong = withTime(clocks).flatMap(({ id, time }): ClockFault[] => {
    const text = wrongTimeText(id, time);
    return text === undefined ? [] : [{ id, fault: 'wrong', text }];
  });
  return [...wrong, ...syncFaults(clocks)];
}

function syncFaults(clocks: readonly NamedClock[]): ClockFault[] {
  const limits = new Map(withTime(clocks).map(({ id, time }) => [id, time.uncertaintyMsMax]));
  return clockRows(clocks).flatMap(({ id, kind, isAlarmed, uncertaintyMs, verdict }) => {
    if (kind === 'none') return [{ id, fault: 'unsynchronised', text: `${id}'s clock is not synchronized` }];
    const faults: ClockFault[] = [];
    if (isAlarmed) {
      const how = uncertaintyMs === undefined ? 'by an unknown amount' : `by up to ${rounded(uncertaintyMs)} ms`;
      const text = `${id}'s clock may be off ${how}; the limit is ${rounded(limits.get(id) ?? 0)} ms`;
      faults.push({ id, fault: 'alarmed', text });
    }
    if (verdict === 'apart') faults.push({ id, fault: 'apart', text: `${id}'s clock disagrees with the others` });
    return faults;
  });
}

function withTime<T extends NamedClock>(clocks: readonly T[]): (T & { time: ClockStatus })[] {
  return clocks.filter((clock): clock is T & { time: ClockStatus } => clock.time !== undefined);
}

function nonZero(counts: Readonly<Record<string, number>>): Record<string, number> {
  return Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));
}

function rounded(value: number): number {
  return Number(value.toPrecision(3));
}
