import { messageOf } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { type ClockStatus, masterOf } from '../../core/protocol/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { gatewayTime } from './gateway-api.ts';

/** A gateway's clock status, which it read between `askedMs` and `answeredMs` on our monotonic clock. */
export interface ClockSample {
  id: string;
  askedMs: number;
  answeredMs: number;
  /** Undefined if the gateway did not respond. */
  time?: ClockStatus | undefined;
  failure?: string;
}

/** Queries all gateways concurrently, so that their readings are comparable. */
export async function sampleClocks(endpoints: Endpoints, clock: Clock): Promise<ClockSample[]> {
  return Promise.all(
    endpoints.gateways.map(async (gateway): Promise<ClockSample> => {
      const { id } = gateway;
      const askedMs = clock.monotonicMs();
      try {
        const time = await gatewayTime(endpoints, gateway);
        return { id, askedMs, answeredMs: clock.monotonicMs(), time };
      } catch (error) {
        return { id, askedMs, answeredMs: clock.monotonicMs(), failure: messageOf(error) };
      }
    }),
  );
}

/** Bounds on the offset of mesh time from our monotonic clock, according to one gateway. */
interface Interval {
  id: string;
  fromMs: number;
  toMs: number;
}

/** Pairs of gateways whose times disagree by more than network delay and uncertainty explain. */
export function contradictions(asked: readonly ClockSample[]): [string, string][] {
  const intervals = asked.flatMap((clock) => intervalOf(clock) ?? []);
  return intervals.flatMap((one, index) =>
    intervals
      .slice(index + 1)
      .filter((other) => one.fromMs > other.toMs || other.fromMs > one.toMs)
      .map((other): [string, string] => [one.id, other.id]),
  );
}

export interface MeshNow {
  ms: number;
  /** Includes the network delay to the gateway. */
  uncertaintyMs: number;
  kind: ClockStatus['kind'];
  /** The source gateway: the master or, if that is unreachable, the least uncertain gateway. */
  by: string;
}

export function meshNow(asked: readonly ClockSample[], nowMs: number): MeshNow | undefined {
  const master = masterOf(asked);
  const known = asked.flatMap((clock) => {
    const interval = intervalOf(clock);
    return interval === undefined ? [] : [{ ...interval, clock }];
  });
  const best =
    known.find(({ id }) => id === master?.id) ?? known.toSorted((a, b) => a.toMs - a.fromMs - (b.toMs - b.fromMs))[0];
  if (best === undefined) return undefined;
  const { id, fromMs, toMs, clock } = best;
  return {
    ms: nowMs + (fromMs + toMs) / 2,
    uncertaintyMs: (toMs - fromMs) / 2,
    kind: clock.time?.kind ?? 'none',
    by: id,
  };
}

function intervalOf({ id, askedMs, answeredMs, time }: ClockSample): Interval | undefined {
  if (time?.uncertaintyMs === undefined || time.kind === 'none') return undefined;
  return { id, fromMs: time.ms - time.uncertaintyMs - answeredMs, toMs: time.ms + time.uncertaintyMs - askedMs };
}
