import { codeOf, type ErrorCode } from '../../../core/base/errors/index.ts';
import type { Coordinator, KeyRange, WatchBatch } from '../../../gateway/cluster/coordination/index.ts';
import { elapse } from '../../support/fast-clock.ts';

/** A store and its clients. */
export interface CoordinatorCluster {
  /** At least three clients of the store. */
  coordinators: Coordinator[];
  /** Opens an extra client, which the test must close. */
  connect(): Promise<Coordinator>;
  stop(): Promise<void>;
  /** Advances virtual time for the store and its clients. Without it, the suite waits on the system clock. */
  advanceTime?(durationMs: number): Promise<void>;
  /** Makes the store hang with its connections open. Resolves with a function that resumes it. */
  hang(): Promise<() => Promise<void>>;
  /** Crashes the store and restarts it from its disk. */
  restart(): Promise<void>;
}

/** The shared fixture of the contract tests. */
export class Bench {
  #cluster: CoordinatorCluster | undefined;
  #test = 0;

  open(cluster: CoordinatorCluster): void {
    this.#cluster = cluster;
  }

  async close(): Promise<void> {
    await this.#cluster?.stop();
  }

  nextTest(): void {
    this.#test++;
  }

  get cluster(): CoordinatorCluster {
    if (this.#cluster === undefined) throw new Error('The store was not started.');
    return this.#cluster;
  }

  get store(): Coordinator {
    return this.cluster.coordinators[0]!;
  }

  /** Another client of the same store. */
  get other(): Coordinator {
    return this.cluster.coordinators[1]!;
  }

  /** A key private to the current test. */
  key(name: string): string {
    return `t${this.#test}/${name}`;
  }

  /** The range of the current test's keys. */
  get all(): KeyRange {
    return { prefix: this.key('') };
  }

  names(keyValues: readonly { key: string }[]): string[] {
    return keyValues.map(({ key }) => key.slice(this.key('').length));
  }

  async elapse(durationMs: number): Promise<void> {
    if (this.cluster.advanceTime !== undefined) await this.cluster.advanceTime(durationMs);
    else await elapse(durationMs);
  }

  /** Advances time until the check holds. Throws after timeoutMs. */
  async elapseUntil(check: () => Promise<boolean>, timeoutMs: number): Promise<void> {
    for (let elapsedMs = 0; elapsedMs <= timeoutMs; elapsedMs += 50) {
      if (await check()) return;
      await this.elapse(50);
    }
    throw new Error(`Did not happen within ${timeoutMs} ms.`);
  }

  /** Advances time until the call settles. */
  async settle<T>(call: Promise<T>, timeoutMs = 10_000): Promise<T> {
    let isSettled = false;
    const mark = (): void => {
      isSettled = true;
    };
    call.then(mark, mark);
    await this.elapseUntil(async () => isSettled, timeoutMs);
    return call;
  }

  /** The call's error code, or 'resolved'. */
  async code(call: Promise<unknown>): Promise<ErrorCode | 'resolved'> {
    return call.then(() => 'resolved' as const, codeOf);
  }

  /** Takes the first `count` batches of a watch, then ends it. */
  async take(range: KeyRange, count: number, fromRevision: number, store = this.store): Promise<WatchBatch[]> {
    const aborter = new AbortController();
    const batches: WatchBatch[] = [];
    for await (const batch of store.watch(range, { fromRevision, signal: aborter.signal })) {
      batches.push(batch);
      if (batches.length === count) break;
    }
    aborter.abort();
    return batches;
  }

  /** Every batch of a watch until it ends. */
  async collect(watch: AsyncIterable<WatchBatch>): Promise<WatchBatch[]> {
    const batches: WatchBatch[] = [];
    for await (const batch of watch) batches.push(batch);
    return batches;
  }
}
