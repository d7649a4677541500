import { utcOffsetMs } from '../../core/base/time/zones.ts';

const NS_PER_MS = 1_000_000n;

/** The time zone's offset from UTC at a timestamp; positive east of UTC. */
export function zoneOffsetNs(zone: string, timeNs: bigint): bigint {
  return BigInt(utcOffsetMs(zone, Number(timeNs / NS_PER_MS))) * NS_PER_MS;
}
