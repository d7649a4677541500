import type { Random } from '../../core/base/random/index.ts';
import { HOUR_MS } from '../../core/base/time/index.ts';
import type { MetricValue } from '../../core/protocol/index.ts';
import { bursts, type Episode, EpisodeTrack, episodes } from '../episodes.ts';
import type { Fault } from './schema.ts';

export type Delivery =
  | 'once'
  | 'twice'
  /** The reading is sent after the next one. */
  | 'late'
  /** The reading is skipped. */
  | 'never'
  /** The device sends no more readings. */
  | 'dead';

/** A ground truth record, reported once per episode, at its first reading. */
export interface FaultNote extends Episode {
  kind: string;
  metric?: string | undefined;
}

export interface FaultPlan {
  list: readonly Fault[];
  random: Random;
  /** The same for all devices of a fleet, so that their outages coincide. */
  fleetRandom: Random;
}

interface Track {
  fault: Fault;
  episodes: EpisodeTrack;
  random: Random;
  /** The last reported episode. `held` is its state: the stuck value, the spike's sign or the initial charge. */
  episode: Episode | undefined;
  held: MetricValue | undefined;
}

const DECIMALS = 1e6;

/** Injects one device's faults. Stateful: time must not go backwards. */
export class DeviceFaults {
  readonly #tracks: Track[];
  readonly #note: (note: FaultNote) => void;
  #isDead = false;
  /** The previous reading was delayed, so this one must overtake it. */
  #wasLate = false;

  constructor({ list, random, fleetRandom }: FaultPlan, intervalMs: number, note: (note: FaultNote) => void) {
    this.#note = note;
    this.#tracks = list.flatMap((fault, index) => {
      const own = random.fork(`fault/${index}`);
      if (own.next() >= fault.share) return [];
      const timing = fault.kind === 'outage' ? fleetRandom.fork(`fault/${index}`) : own;
      const all = fault.kind === 'burst-loss' ? bursts(fault, intervalMs, timing) : episodes(fault, timing);
      return [{ fault, episodes: new EpisodeTrack(all), random: own, episode: undefined, held: undefined }];
    });
  }

  /** Mutates the due reading's values, and returns how to send it. */
  apply(elapsedMs: number, metrics: Record<string, MetricValue>): Delivery {
    if (this.#isDead) return 'dead';
    let delivery: Delivery = 'once';
    for (const track of this.#tracks) {
      const episode = track.episodes.at(elapsedMs);
      // The device stays dead once its battery-death episode has ended.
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
        add(metrics, fault.metric, (fault.perHour * (elapsedMs - episode.fromMs)) / HOUR_MS);
        return 'once';
      case 'battery-death': {
        const left = (episode.toMs - elapsedMs) / (episode.toMs - episode.fromMs);
        if (typeof held === 'number') metrics['battery'] = Math.round(held * left * 10) / 10;
        return 'once';
      }
      case 'error-value':
        metrics[fault.metric] = fault.value;
        return 'once';
      case 'dropout':
      case 'outage':
      case 'burst-loss':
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
