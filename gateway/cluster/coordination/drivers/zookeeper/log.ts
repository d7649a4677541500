import { EventEmitter, once } from 'node:events';
import type { Logger } from 'pino';
import { LatticeError, messageOf } from '../../../../../core/base/errors/index.ts';
import type { Random } from '../../../../../core/base/random/index.ts';
import { backoffMs, type Clock, delay, repeat } from '../../../../../core/base/time/index.ts';
import type { Consistency } from '../../../../../core/protocol/kv-store.ts';
import { decodeRequest } from '../../state/index.ts';
import { type GroupMachine, type LogEvents, type ReplicatedLog, requestKey } from '../log/index.ts';
import { Compactor } from './compactor.ts';
import type { ZooKeeperDriverConfig } from './config.ts';
import { Replica } from './replica.ts';
import { Requests } from './requests.ts';
import { appendEntry, ENTRY_BYTES_MAX } from './stored-log.ts';
import { isRefusal } from './wire.ts';
import { Znodes } from './znodes.ts';

const RECONNECT_BACKOFF = { firstMs: 20, lastMs: 1_000 } as const;
const DUTIES_INTERVAL_MS = 500;
const SNAPSHOT_SYNC_TIMEOUT_MS = 5_000;

export interface ZooKeeperDeps {
  clock: Clock;
  random: Random;
  log?: Pick<Logger, 'warn'>;
  /** The initial KV state, as a snapshot. It is ignored if ZooKeeper already has the site's data. */
  seed?: Uint8Array | undefined;
}

/** ZooKeeper as the replicated log of the coordination state machine; see docs/design/coordination.md. */
export class ZooKeeperLog extends EventEmitter<LogEvents> implements ReplicatedLog {
  readonly #config: ZooKeeperDriverConfig;
  readonly #machine: GroupMachine;
  readonly #deps: ZooKeeperDeps;
  readonly #replica: Replica;
  readonly #compactor: Compactor;
  readonly #changes: Requests;
  readonly #reads: Requests;
  readonly #work = new EventEmitter<{ append: []; follow: [] }>();
  readonly #closed = new AbortController();
  #znodes: Znodes | undefined;
  #outage: string | undefined = 'ZooKeeper is not connected yet';
  #readCount = 0;

  constructor(config: ZooKeeperDriverConfig, machine: GroupMachine, deps: ZooKeeperDeps) {
    super();
    this.#config = config;
    this.#machine = machine;
    this.#deps = deps;
    this.#changes = new Requests(deps.clock, () => this.#outage);
    this.#reads = new Requests(deps.clock, () => this.#outage);
    this.#compactor = new Compactor(machine.state, deps, async () => {
      await this.#sync(SNAPSHOT_SYNC_TIMEOUT_MS);
      return { position: this.#replica.position, state: machine.state.snapshot() };
    });
    this.#replica = new Replica(machine, deps.seed, {
      applied: ({ id, answer, change }) => {
        if (change !== undefined) this.emit('changed', machine.state.appliedIndex, change);
        if (id !== undefined) this.#changes.answer(id, answer);
      },
      restored: () => {
        this.emit('restored', machine.state.appliedIndex);
        machine.begin(deps.clock.monotonicMs());
        // The snapshot may cover our own requests. Their duplicates yield the original results.
        this.#changes.resend();
        this.#work.emit('append');
      },
    });
  }

  get epoch(): number {
    return this.#znodes?.connection.epoch ?? 0;
  }

  propose(id: string, command: Uint8Array, timeoutMs: number): Promise<unknown> {
    if (command.length >= ENTRY_BYTES_MAX) {
      const reason = `A change of ${command.length} bytes is too large; the limit with ZooKeeper is ${ENTRY_BYTES_MAX}.`;
      return Promise.reject(new LatticeError('COORDINATION_REJECTED', reason));
    }
    const answer = this.#changes.add(id, command, timeoutMs);
    this.#work.emit('append');
    return answer;
  }

  async read(query: unknown, consistency: Consistency, timeoutMs: number): Promise<unknown> {
    if (consistency !== 'serializable' || this.#replica.position < 0) await this.#sync(timeoutMs);
    return this.#machine.query(query);
  }

  /** Connects to one member after another until closed. Never rejects. */
  async run(): Promise<void> {
    const { clock, random } = this.#deps;
    const { endpoints } = this.#config;
    const { signal } = this.#closed;
    for (let next = random.below(endpoints.length), failures = 0; !signal.aborted; next++) {
      const startMs = clock.monotonicMs();
      this.#znodes = new Znodes(endpoints[next % endpoints.length] as string, this.#config, clock);
      const error = await this.#serve(this.#znodes).catch((cause: unknown) => cause);
      this.#znodes.connection.close();
      this.#outage = `ZooKeeper: ${messageOf(error).replace(/\.$/, '')}`;
      if (isRefusal(error)) this.#refuseAll('COORDINATION_REJECTED', `${this.#outage}.`);
      if (clock.monotonicMs() - startMs > RECONNECT_BACKOFF.lastMs) failures = 0;
      await delay(clock, backoffMs(failures++, random, RECONNECT_BACKOFF), signal);
    }
  }

  close(): void {
    this.#closed.abort();
    this.#znodes?.connection.close();
    this.#refuseAll('COORDINATION_UNAVAILABLE', 'The ZooKeeper client was closed.');
  }

  /** Resolves once the replica has every change that was committed before the call. */
  #sync(timeoutMs: number): Promise<unknown> {
    const synced = this.#reads.add(String(++this.#readCount), new Uint8Array(), timeoutMs);
    this.#work.emit('follow');
    return synced;
  }

  #refuseAll(...refusal: Parameters<Requests['refuse']>): void {
    for (const requests of [this.#changes, this.#reads]) requests.refuse(...refusal);
  }

  /** Rejects when the connection has become unusable. */
  async #serve(znodes: Znodes): Promise<void> {
    const { clock } = this.#deps;
    let isStale = false;
    znodes.connection.onWatch = () => {
      isStale = true;
      this.#work.emit('follow');
    };
    await znodes.sync();
    if (this.#replica.position < 0) await znodes.createRoot().then(() => znodes.restrict());
    else await this.#replica.resume(znodes);
    await this.#replica.catchUp(znodes);
    this.#outage = undefined;
    this.#changes.resend();
    this.#reads.resend();
    // Restart every lease's TTL, since its holder may have been unable to renew it.
    this.#machine.begin(clock.monotonicMs());
    const duties = repeat(clock, DUTIES_INTERVAL_MS, () => this.#proposeDuties());
    this.#append(znodes).catch((error: Error) => znodes.connection.close(error));
    try {
      for (;;) {
        const reads = this.#reads.take();
        if (reads.length === 0 && !isStale) await this.#awaitWork('follow', znodes);
        if (reads.length > 0) await znodes.sync();
        if (isStale) {
          isStale = false;
          await this.#replica.catchUp(znodes);
          this.#proposeDuties();
        }
        for (const read of reads) read.resolve(undefined);
      }
    } finally {
      duties.cancel();
    }
  }

  /** Appends one entry at a time, so that the changes made meanwhile share the next one. */
  async #append(znodes: Znodes): Promise<void> {
    for (;;) {
      const batch = this.#changes.take(ENTRY_BYTES_MAX);
      if (batch.length === 0) {
        await this.#awaitWork('append', znodes);
        continue;
      }
      const requests = batch.map(({ bytes }) => bytes);
      const position = await appendEntry(znodes, requests).catch((error: unknown) => {
        // A refused entry is certainly not in the log.
        if (isRefusal(error)) for (const request of batch) request.sends--;
        throw error;
      });
      this.#compactor.appended(znodes, position, requests);
    }
  }

  async #awaitWork(kind: 'append' | 'follow', { connection: { lost } }: Znodes): Promise<void> {
    await once(this.#work, kind, { signal: lost }).catch(() => lost.throwIfAborted());
  }

  /** Every gateway expires leases and compacts history. Duplicate proposals change nothing, and failed ones are made again. */
  #proposeDuties(): void {
    for (const command of this.#machine.due(this.#deps.clock.monotonicMs())) {
      const id = decodeRequest(command)?.id;
      if (id !== undefined) this.propose(requestKey(id), command, 2 * DUTIES_INTERVAL_MS).catch(() => {});
    }
  }
}
