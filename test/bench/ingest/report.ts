import { type Figure, rounded } from '../figures.ts';
import { highestHeld } from './search.ts';
import { LATENCY_MS_MAX, type Trial } from './trial.ts';

/** Goal for our rate as a multiple of the peer's. */
const TIMES_MIN = 30;

type IngestFigure = Omit<Figure, 'peer'> & { peer: number | null };

export function lineOf({ perSecond, isHeld, acknowledged, stored, p50Ms, p99Ms }: Trial): string {
  const rate = `${perSecond.toLocaleString('en').padStart(9)} readings/s`;
  const lost = acknowledged - stored;
  const losses =
    lost === 0 ? 'none missing' : `${lost.toLocaleString('en')} of ${acknowledged.toLocaleString('en')} missing`;
  return `${isHeld ? ' ' : '✗'} ${rate}   stored after ${p50Ms} ms (median), ${p99Ms} ms (p99); ${losses}`;
}

/** Figures for the highest sustained rates. Without a peer, only Lattice's own goals apply. */
export function figuresOf(ours: readonly Trial[], peers: readonly Trial[] | undefined): IngestFigure[] {
  const own = highestHeld(ours);
  const peer = peers === undefined ? null : highestHeld(peers);
  const times = peer === null || peer === 0 ? null : rounded(own / peer, 1);
  const p99Of = (trials: readonly Trial[] | undefined, perSecond: number | null): number | null =>
    trials?.find((trial) => trial.isHeld && trial.perSecond === perSecond)?.p99Ms ?? null;
  const p99Ms = p99Of(ours, own);
  // Count losses at every rate: an overload may add latency but must lose nothing.
  const lost = ours.reduce((sum, { acknowledged, stored }) => sum + Math.abs(acknowledged - stored), 0);
  const peersLost = peers?.reduce((sum, { acknowledged, stored }) => sum + Math.max(0, acknowledged - stored), 0);
  return [
    {
      name: 'readings from device to store',
      value: own,
      unit: 'readings/s',
      peer,
      // If the peer sustained no rate, there is no ratio to prove the goal.
      ...(peer === null
        ? { goal: '', ok: own > 0 }
        : { goal: `>= ${TIMES_MIN} times`, ok: times !== null && times >= TIMES_MIN }),
      ratio: times === null ? null : { median: times, min: times, max: times },
    },
    {
      name: 'stored after, p99 at that rate',
      value: p99Ms ?? 0,
      unit: 'ms',
      goal: `< ${LATENCY_MS_MAX}`,
      ok: p99Ms !== null,
      peer: p99Of(peers, peer),
      ratio: null,
    },
    {
      name: 'acknowledged and not stored once, any rate',
      value: lost,
      unit: 'readings',
      goal: '= 0',
      ok: lost === 0,
      peer: peersLost ?? null,
      ratio: null,
    },
  ];
}
