import { LatticeError } from '../../../../../core/base/errors/index.ts';
import type { Random } from '../../../../../core/base/random/index.ts';
import type { Clock } from '../../../../../core/base/time/index.ts';
import { RequestWindow } from '../../../../../core/coordination/request-window.ts';
import { TransactionWrites } from '../../../../../core/coordination/transaction-writes.ts';
import type {
  CallOptions,
  Coordinator,
  CoordinatorStatus,
  ReadOptions,
} from '../../../../../core/coordination/types.ts';
import type {
  Consistency,
  KeyRange,
  KeyValue,
  Lease,
  Transaction,
  TransactionResult,
  WatchBatch,
} from '../../../../../core/protocol/kv-store.ts';
import {
  type Command,
  type CommandResult,
  encodeRequest,
  isCommand,
  type RequestId,
  WatchHub,
} from '../../state/index.ts';
import { type GroupMachine, requestKey } from './group-machine.ts';
import { Watches } from './watches.ts';

const TIMEOUT_MS_DEFAULT = 5_000;
/** Limit on changes in flight. Must stay below the state machine's deduplication window, `requestsPerClientMax`. */
const REQUESTS_MAX = 48;

type ResultOf<T extends CommandResult['type']> = Extract<CommandResult, { type: T }>;

export interface LogEvents {
  changed: [index: number, change: unknown];
  restored: [index: number];
  failed: [error: unknown];
}

/** Orders commands and applies them to the state machine: a Raft group, or a log in ZooKeeper. Calls reject with LatticeError. */
export interface ReplicatedLog {
  /** Resolves with the state machine's result. */
  propose(id: string, command: Uint8Array, timeoutMs: number): Promise<unknown>;
  read(query: unknown, consistency: Consistency, timeoutMs: number): Promise<unknown>;
  on(event: 'changed', listener: (index: number, change: unknown) => void): unknown;
  on(event: 'restored' | 'failed' | 'rolledBack', listener: () => void): unknown;
}

export interface LogCoordinatorDeps {
  group: ReplicatedLog;
  machine: GroupMachine;
  clock: Clock;
  random: Random;
}

/** The Coordinator of the drivers that run our own state machine. */
export abstract class LogCoordinator extends TransactionWrites implements Coordinator {
  readonly #group: ReplicatedLog;
  readonly #random: Random;
  readonly #window: RequestWindow;
  #watches: Watches;
  readonly #client: string;
  /** In-flight changes with a caller-supplied request id, by that id. Bounded by the group's request limit. */
  readonly #inFlight = new Map<string, Promise<unknown>>();
  readonly #closed = new AbortController();
  #seenRevision: number;

  constructor({ group, machine, clock, random }: LogCoordinatorDeps) {
    super();
    this.#group = group;
    this.#window = new RequestWindow(REQUESTS_MAX, clock);
    this.#random = random;
    this.#client = `client-${token(random)}`;
    this.#watches = new Watches(new WatchHub(machine.state));
    this.#seenRevision = machine.state.revision;
    group.on('changed', (_index, change) => {
      const batch = change as WatchBatch;
      // Record the batch's revision as the last one sent to watchers; the state machine's revision may already be ahead.
      this.#seenRevision = batch.revision;
      this.#watches.changed(batch);
    });
    group.on('restored', () => {
      this.#watches.replaced(this.#seenRevision);
      this.#seenRevision = machine.state.revision;
    });
    group.on('rolledBack', () => {
      this.#watches.close();
      this.#watches = new Watches(new WatchHub(machine.state));
    });
    group.on('failed', () => this.#watches.close());
  }

  get localRevision(): number {
    return this.#seenRevision;
  }

  async get(key: string, options?: ReadOptions): Promise<KeyValue | undefined> {
    const { keyValues } = await this.range({ key }, options);
    return keyValues[0];
  }

  async range(
    range: KeyRange,
    { consistency = 'linearizable', revision, limit, ...options }: ReadOptions = {},
  ): Promise<{ keyValues: KeyValue[]; revision: number; hasMore: boolean }> {
    const { timeoutMs = TIMEOUT_MS_DEFAULT, signal } = options;
    const answer = this.#unlessAborted('A read', signal, () =>
      this.#group.read({ range, revision, limit }, consistency, timeoutMs),
    );
    return (await answer) as { keyValues: KeyValue[]; revision: number; hasMore: boolean };
  }

  async transaction(transaction: Transaction, options?: CallOptions): Promise<TransactionResult> {
    const { succeeded, revision, results } = await this.#propose({ type: 'transaction', ...transaction }, options);
    return { succeeded, revision, results };
  }

  async grantLease(ttlMs: number, options?: CallOptions): Promise<Lease> {
    const leaseId = token(this.#random);
    const { lease } = await this.#propose({ type: 'lease-grant', leaseId, ttlMs }, options);
    return { id: lease.id, ttlMs: lease.ttlMs };
  }

  async keepAlive(leaseId: string, options?: CallOptions): Promise<Lease> {
    const { lease } = await this.#propose({ type: 'lease-renew', leaseId }, options);
    return { id: lease.id, ttlMs: lease.ttlMs };
  }

  async revokeLease(leaseId: string, options?: CallOptions): Promise<void> {
    await this.#propose({ type: 'lease-revoke', leaseId }, options);
  }

  async *watch(
    range: KeyRange,
    { fromRevision, signal }: { fromRevision?: number; signal: AbortSignal },
  ): AsyncGenerator<WatchBatch> {
    if (signal.aborted) return;
    // Start after every write acknowledged anywhere before this call. This member may lag, so use a linearizable read.
    const from = fromRevision ?? (await this.range({ key: ' ' })).revision + 1;
    yield* this.#watches.watch(range, from, signal);
  }

  async compact(revision: number, options?: CallOptions): Promise<void> {
    await this.#propose({ type: 'compact', revision }, options);
  }

  abstract status(options?: CallOptions): Promise<CoordinatorStatus>;

  /** Ends the watches and calls in flight. The caller still owns the group. */
  async close(): Promise<void> {
    this.#closed.abort();
    this.#watches.close();
  }

  async #propose<T extends Command['type'] & CommandResult['type']>(
    command: Extract<Command, { type: T }>,
    { timeoutMs = TIMEOUT_MS_DEFAULT, signal, requestId }: CallOptions = {},
  ): Promise<ResultOf<T>> {
    if (!isCommand(command)) throw new LatticeError('COORDINATION_REJECTED', 'The command exceeds a limit.');
    const answer =
      requestId === undefined
        ? await this.#proposeOwn(command, timeoutMs, signal)
        : await this.#unlessAborted('A change', signal, () => this.#proposeFor(requestId, command, timeoutMs));
    const result = answer as CommandResult;
    if (result.type === 'error') throw new LatticeError(result.code, result.message);
    return result as ResultOf<T>;
  }

  #proposeOwn(command: Command, timeoutMs: number, signal: AbortSignal | undefined): Promise<unknown> {
    return this.#window.run({ timeoutMs, signal }, (sequence, leftMs) => {
      const id = { client: this.#client, sequence };
      const bytes = encodeRequest({ id, command });
      return this.#unlessAborted('A change', signal, () => this.#group.propose(requestKey(id), bytes, leftMs));
    });
  }

  /** A duplicate of an in-flight change shares its result. */
  async #proposeFor(id: RequestId, command: Command, timeoutMs: number): Promise<unknown> {
    const key = requestKey(id);
    const inFlight = this.#inFlight.get(key);
    if (inFlight !== undefined) return inFlight;
    const answer = this.#group.propose(key, encodeRequest({ id, command }), timeoutMs);
    this.#inFlight.set(key, answer);
    try {
      return await answer;
    } finally {
      this.#inFlight.delete(key);
    }
  }

  /** Runs the call unless the signal has aborted or the coordinator is closed. Either event also rejects a call in flight. */
  async #unlessAborted<T>(what: string, signal: AbortSignal | undefined, call: () => Promise<T>): Promise<T> {
    const ended = signal === undefined ? this.#closed.signal : AbortSignal.any([signal, this.#closed.signal]);
    if (ended.aborted) {
      throw new LatticeError('COORDINATION_UNAVAILABLE', `${what} was aborted before it was sent.`);
    }
    const aborted = Promise.withResolvers<never>();
    const onAbort = (): void => {
      aborted.reject(new LatticeError('COORDINATION_TIMEOUT', `${what} was aborted in flight.`));
    };
    ended.addEventListener('abort', onAbort, { once: true });
    try {
      return await Promise.race([call(), aborted.promise]);
    } finally {
      ended.removeEventListener('abort', onAbort);
    }
  }
}

export function token(random: Random): string {
  return `${random.below(2 ** 32).toString(36)}${random.below(2 ** 32).toString(36)}`;
}
