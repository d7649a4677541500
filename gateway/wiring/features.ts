import { LatticeError } from '../../core/errors/index.ts';
import type { ReadingBatch, Stage } from '../series/index.ts';
import type { DeviceChange, Feature, Running } from './feature.ts';
import type { Site } from './site.ts';

type With<Hook extends keyof Running> = Required<Pick<Running, Hook>>;

/** The running features of a gateway, in the order of their start. */
export class Features {
  /** The decoder holds this array before the features start, so it is filled in place. */
  readonly stages: Stage[] = [];
  readonly #running = new Map<string, Running>();
  // Cached, since they are called for every batch or reading.
  #observers: With<'observe'>[] = [];
  #newestObservers: With<'observeNewest'>[] = [];
  #hubs: With<'isRemoteSite'>[] = [];
  #isStarted = false;

  async start(features: readonly Feature[], site: Site): Promise<void> {
    for (const feature of features) {
      const running = await feature.start(site);
      if (running === undefined) continue;
      this.#running.set(feature.name, running);
      for (const stage of running.stages ?? []) this.stages.push(stage);
    }
    this.#observers = this.with('observe');
    this.#newestObservers = this.with('observeNewest');
    this.#hubs = this.with('isRemoteSite');
    this.#isStarted = true;
  }

  /** What a feature's `start` returned; undefined until then. */
  get<R extends Running>(feature: Feature<R>): R | undefined {
    return this.#running.get(feature.name) as R | undefined;
  }

  /** The features that have a hook. */
  with<Hook extends keyof Running>(hook: Hook): With<Hook>[] {
    return [...this.#running.values()].filter((running) => running[hook] !== undefined) as With<Hook>[];
  }

  readonly isRemoteSite = (name: string): boolean => this.#hubs.some((each) => each.isRemoteSite(name));

  observe(batch: ReadingBatch, from: number, to: number): void {
    for (const running of this.#observers) running.observe(batch, from, to);
  }

  observeNewest(batch: ReadingBatch, index: number): void {
    for (const running of this.#newestObservers) running.observeNewest(batch, index);
  }

  /** Rejects until every feature has started, so that none misses the change. */
  async onDevice(change: DeviceChange): Promise<void> {
    if (!this.#isStarted) throw new LatticeError('UNREACHABLE', 'The gateway is still starting.');
    const all = this.with('onDevice');
    // A removal is not retried, so one feature's failure must not keep it from the others.
    if (change.kind === 'remove') await Promise.all(all.map(async (running) => running.onDevice(change)));
    else for (const running of all) await running.onDevice(change);
  }

  /** The steps of one phase of a shutdown, in reverse order of the start. */
  shutdown(phase: 'stop' | 'close'): (() => unknown)[] {
    return this.with(phase)
      .reverse()
      .map((running) => () => running[phase]());
  }
}
