import type { MetricValue } from '../../core/protocol/index.ts';
import type { Random } from '../../core/random/index.ts';
import { type Episode, EpisodeTrack, episodes } from '../episodes.ts';
import type { Fault } from './schema.ts';

/** How a reading leaves the device. */
export type Delivery =
  | 'once'
  | 'twice'
  /** After the next one. */
  | 'late'
  /** It is not made. */
  | 'never'
  /** Neither is any other. */
  | 'dead';

/** What was wrong, for the truth; told once for each episode, with its first reading. */
export interface FaultNote extends Episode {
  kind: string;
  metric?: string | undefined;
}

interface Track {
  fault: Fault;
  episodes: EpisodeTrack;
  random: Random;
  /** The episode that was told, and what belongs to it: the value that is stuck, the sign of a spike, the charge at its start. */
  episode: Episode | undefined;
  held: MetricValue | undefined;
}

const MS_PER_HOUR = 3_600_000;
const DECIMALS = 1e6;

/** What goes wrong on one device. Stateful, as a generator is: times must not go back. */
export class DeviceFaults {
  readonly #tracks: Track[];
  readonly #note: (note: FaultNote) => void;
  #isDead = false;
  /** Whether the reading before was late: then this one is the one that overtakes it. */
  #wasLate = false;

  constructor(faults: readonly Fault[], random: Random, note: (note: FaultNote) => void) {
    this.#note = note;
    this.#tracks = faults.flatMap((fault, index) => {
      const own = random.fork(`fault/${index}`);
      if (own.next() >= fault.share) return [];
      return [
        { fault, episodes: new EpisodeTrack(episodes(fault, own)), random: own, episode: undefined, held: undefined },
      ];
    });
  }

  /** Changes the values of the reading that is due, and says how it leaves. */
  apply(elapsedMs: number, metrics: Record<string, MetricValue>): Delivery {
    if (this.#isDead) return 'dead';
    let delivery: Delivery = 'once';
    for (const track of this.#tracks) {
      const episode = track.episodes.at(elapsedMs);
      // An empty battery is not charged again.
      if (track.fault.kind === 'battery-death' && track.episode !== undefined && episode !== track.episode) {
        this.#isDead = true;
        return 'dead';
      }
      if (episode === undefined) continue;
      if (episode !== track.episode) this.#begin(track, episode, metrics);
      const its = this.#applyOne(track, episode, elapsedMs, metrics);
      if (delivery !== 'never' && its !== 'once') delivery = its;
    }
    this.#wasLate = delivery === 'late';
    return delivery;
  }

  #begin(track: Track, episode: Episode, metrics: Record<string, MetricValue>): void {
    const { fault, random } = track;
    track.episode = episode;
    if (fault.kind === 'stuck') track.held = metrics[fault.metric];
    if (fault.kind === 'spike') track.held = random.next() < 0.5 ? -fault.size : fault.size;
    if (fault.kind === 'battery-death') track.held = metrics['battery'];
    const metric = 'metric' in fault ? fault.metric : undefined;
    const toMs = fault.kind === 'battery-death' ? Number.POSITIVE_INFINITY : episode.toMs;
    this.#note({ kind: fault.kind, metric, fromMs: episode.fromMs, toMs });
  }

  #applyOne(track: Track, episode: Episode, elapsedMs: number, metrics: Record<string, MetricValue>): Delivery {
    const { fault, held } = track;
    switch (fault.kind) {
      case 'stuck':
        if (held !== undefined) metrics[fault.metric] = held;
        return 'once';
      case 'spike':
        add(metrics, fault.metric, held as number);
        return 'once';
      case 'drift':
        add(metrics, fault.metric, (fault.perHour * (elapsedMs - episode.fromMs)) / MS_PER_HOUR);
        return 'once';
      case 'battery-death': {
        const left = (episode.toMs - elapsedMs) / (episode.toMs - episode.fromMs);
        if (typeof held === 'number') metrics['battery'] = Math.round(held * left * 10) / 10;
        return 'once';
      }
      case 'dropout':
        return 'never';
      case 'duplicate':
        return 'twice';
      case 'reorder':
        return this.#wasLate ? 'once' : 'late';
    }
  }
}

function add(metrics: Record<string, MetricValue>, metric: string, change: number): void {
  const value = metrics[metric];
  if (typeof value === 'number') metrics[metric] = Math.round((value + change) * DECIMALS) / DECIMALS;
}
