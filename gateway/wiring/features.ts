import { LatticeError } from '../../core/errors/index.ts';
import type { EditEvent } from '../edits/index.ts';
import type { LatestFeed } from '../latest/index.ts';
import type { ReadingBatch } from '../series/index.ts';
import type { Feature, Running } from './feature.ts';
import type { Site } from './site.ts';

type With<Hook extends keyof Running> = Required<Pick<Running, Hook>>;

/** The running features of a gateway, in the order of their start. */
export class Features {
  readonly #running = new Map<string, Running>();
  // Cached, since they are called for every batch.
  #observers: With<'observe'>[] = [];
  #isStarted = false;
  readonly #latest: Pick<LatestFeed, 'onEdit'> | undefined;

  constructor(latest?: Pick<LatestFeed, 'onEdit'>) {
    this.#latest = latest;
  }

  async start(features: readonly Feature[], site: Site): Promise<void> {
    for (const feature of features) {
      const running = await feature.start(site);
      if (running !== undefined) this.#running.set(feature.name, running);
    }
    this.#observers = this.with('observe');
    this.#isStarted = true;
  }

  /** What a feature's `start` returned, which includes its services. Undefined until then. */
  get<R extends Running>(feature: Feature<R>): R | undefined {
    return this.#running.get(feature.name) as R | undefined;
  }

  /** The features that have a hook. */
  with<Hook extends keyof Running>(hook: Hook): With<Hook>[] {
    return [...this.#running.values()].filter((running) => running[hook] !== undefined) as With<Hook>[];
  }

  hasRules(): boolean {
    return this.with('hasRules').some((each) => each.hasRules());
  }

  observe(batch: ReadingBatch, from: number, to: number): void {
    for (const running of this.#observers) running.observe(batch, from, to);
  }

  /**
   * Passes an edit to the feed of latest values and to each feature's `onEdit`. Rejects the move, replacement or removal of a device, also a
   * connected site's, until every feature has started, so that no feature misses the event.
   */
  async emit(event: EditEvent): Promise<void> {
    const isOrdered = event.kind === 'move' || event.kind === 'siteMove';
    if (!this.#isStarted && (isOrdered || event.kind === 'remove' || event.kind === 'replace'))
      throw new LatticeError('UNREACHABLE', 'The gateway is still starting.');
    const listeners: With<'onEdit'>[] = [...(this.#latest ? [this.#latest] : []), ...this.with('onEdit')];
    if (isOrdered) for (const running of listeners) await running.onEdit(event);
    // One feature's failure must not keep the event from the others.
    else await Promise.all(listeners.map(async (running) => running.onEdit(event)));
  }

  /** The steps of one phase of a shutdown, in reverse order of the start. */
  shutdown(phase: 'stop' | 'close'): (() => unknown)[] {
    return this.with(phase)
      .reverse()
      .map((running) => () => running[phase]());
  }
}
