import type { Delay } from './delay-proxy.ts';
import type { Path } from './site.ts';

/** Three local gateways, and the path over which they measure their clocks. */
export interface PathCase {
  name: string;
  title: string;
  path: Path;
  /** Whether every main thread is busy half of the time. */
  isBlocked: boolean;
  /** Target for the p99 error. */
  goalP99Us?: number;
  isQuick: boolean;
}

/** A gateway and Debian's chrony that follow the same master through equal delay proxies. */
export interface PeerCase {
  name: string;
  title: string;
  delay: Delay;
}

export const PATH_CASES: readonly PathCase[] = [
  { name: 'udp', title: 'UDP, idle', path: 'udp', isBlocked: false, goalP99Us: 60, isQuick: true },
  { name: 'udp-blocked', title: 'UDP, blocked', path: 'udp', isBlocked: true, goalP99Us: 250, isQuick: true },
  { name: 'tcp', title: 'TCP, idle', path: 'tcp', isBlocked: false, isQuick: true },
  { name: 'tcp-blocked', title: 'TCP, blocked', path: 'tcp', isBlocked: true, isQuick: false },
  { name: 'mqtt', title: 'MQTT, idle', path: 'mqtt', isBlocked: false, isQuick: false },
  { name: 'mqtt-blocked', title: 'MQTT, blocked', path: 'mqtt', isBlocked: true, goalP99Us: 1_500, isQuick: true },
];

export const PEER_CASES: readonly PeerCase[] = [
  { name: 'lan', title: 'like a LAN: 0.1 ms + 0.1 ms', delay: { baseMs: 0.1, jitterMs: 0.1 } },
  { name: 'wifi', title: 'like Wi-Fi: 2 ms + 2 ms', delay: { baseMs: 2, jitterMs: 2 } },
];
