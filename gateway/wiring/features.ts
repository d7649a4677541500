import { LatticeError } from '../../core/base/errors/index.ts';
import type { EditEvent } from '../edits/index.ts';
import type { ReadingBatch } from '../series/index.ts';
import type { Provided, Running } from './feature.ts';

type With<Hook extends keyof Running> = Required<Pick<Running, Hook>>;

interface Startable<Given> {
  name: string;
  needs: readonly string[];
  start: (given: Given) => Promise<Running | undefined> | Running | undefined;
}

/** The running features of a gateway, in the order of their start. */
export class Features {
  readonly #running: Running[] = [];
  readonly #providers = new Map<string, Running>();
  // Cached, since they are called for every batch.
  #observers: With<'observe'>[] = [];
  #isStarted = false;

  /** Starts the features in order. Each gets only the services that it names, and `config`, `clock` and `log`. */
  async start<Given>(features: readonly Startable<Given>[], services: object): Promise<void> {
    const serviceOf = (name: string): unknown =>
      Reflect.get(services, name) ?? (() => this.get(name as keyof Provided));
    for (const { needs, start } of features) {
      const given = ['config', 'clock', 'log', ...needs].map((name) => [name, serviceOf(name)]);
      const running = await start(Object.fromEntries(given));
      if (running !== undefined) this.add(running);
    }
    this.#observers = this.with('observe');
    this.#isStarted = true;
  }

  add(running: Running): void {
    this.#running.push(running);
    for (const name of Object.keys(running.provides ?? {})) this.#providers.set(name, running);
  }

  /** A feature's service. Undefined until that feature has started. */
  get<Name extends keyof Provided>(name: Name): Provided[Name] | undefined {
    return this.#providers.get(name)?.provides?.[name] as Provided[Name] | undefined;
  }

  /** The features that have a hook. */
  with<Hook extends keyof Running>(hook: Hook): With<Hook>[] {
    return this.#running.filter((running) => running[hook] !== undefined) as With<Hook>[];
  }

  hasRules(): boolean {
    return this.with('hasRules').some((each) => each.hasRules());
  }

  observe(batch: ReadingBatch, from: number, to: number, position?: number): void {
    for (const running of this.#observers) running.observe(batch, from, to, position);
  }

  heldPosition(): number {
    return Math.min(...this.with('heldPosition').map((each) => each.heldPosition()));
  }

  /**
   * Passes an edit to each `onEdit`. Rejects the move, replacement or removal of a device, also a
   * connected site's, until every feature has started, so that no feature misses the event.
   */
  async emit(event: EditEvent): Promise<void> {
    const isOrdered = event.kind === 'move' || event.kind === 'siteMove';
    if (!this.#isStarted && (isOrdered || event.kind === 'remove' || event.kind === 'replace'))
      throw new LatticeError('UNREACHABLE', 'The gateway is still starting.');
    const listeners = this.with('onEdit');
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
