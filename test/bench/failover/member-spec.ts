import type { Place } from './places.ts';

/** The JSON argument of member.ts. */
export interface MemberSpec {
  place: Place;
  /** All initial members, including this one. */
  members: { name: string; address: string }[];
  /** If set, blocks the event loop for uniformly drawn durations, with equal gaps in between. */
  blocked?: { msMin: number; msMax: number; seed: string };
}
