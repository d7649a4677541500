import type { MeshReading } from '../../../gateway/clock-sync/index.ts';

export const SITE = 'bench';
export const SITE_KEY = 'the site key of a benchmark';
/** Members sample their mesh clock at each multiple of this interval on the monotonic clock. */
export const SAMPLE_MS = 100;

/** The JSON argument of member.ts. */
export interface MemberSpec {
  name: string;
  /** All members' names, including this one. */
  members: string[];
  dataDir: string;
  /** The port on which it answers probes. */
  probePort: number;
  /** The peers' UDP probe ports. A dead port forces the next path: TCP, or MQTT if there is no transport. */
  probePeers: { name: string; port: number }[];
  /** TCP connections to the peers. Without them, all traffic goes through the broker. */
  transport?: { port: number; peers: { name: string; port: number }[] };
  brokerUrl?: string;
  /** Serves NTP with no practical rate limit. */
  ntpPort?: number;
  /** Offset of the member's wall clock. */
  wallAheadMs: number;
  seed: string;
}

/** Monotonic time, mesh time and its uncertainty, in ms. */
export type Sample = [atMs: number, shownMs: number, uncertaintyMs: number];

export type ToMember =
  | { type: 'role'; term: number; leader: string }
  /** Makes the main thread busy half of the time. */
  | { type: 'block'; isOn: boolean }
  /** Reads mesh time now, or at these monotonic times. */
  | { type: 'read'; id: number; atMs: number[] };

export type FromMember =
  | { type: 'ready' }
  | { type: 'synchronised' }
  /** The last second's samples. */
  | { type: 'samples'; samples: Sample[]; faults: ClockFaults }
  | { type: 'reading'; id: number; readings: MemberReading[] };

export interface MemberReading extends MeshReading {
  atMs: number;
  /** The machine's own wall clock. */
  wallMs: number;
  /** Estimated rate of mesh time relative to the monotonic clock, in ppm. */
  frequencyPpm: number;
}

/** Violations counted over all of a member's readings since it synchronised. */
export interface ClockFaults {
  backwards: number;
  /** Readings that exceeded the allowed rate against the monotonic clock. */
  offRate: number;
  /** The largest backward step or excess over the allowed rate. */
  worstMs: number;
}
