import type { FastifyRequest } from 'fastify';
import type { Logger } from 'pino';
import { z } from 'zod';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type StateFile, stateFile } from '../../core/base/files/index.ts';
import { serial } from '../../core/base/structures/index.ts';
import { untilDone, waitAtMost } from '../../core/base/time/index.ts';
import { type Act, actSchema, auditedTransaction, checkedAct } from '../cluster/audit-log/index.ts';
import { type AuditParts, actorOf, auditedRequest, auditLogOf, callersEntry, failureOf, warnCaller } from './audit.ts';

const WAIT_MS = 2_000;
const RETRY_MS = 1_000;
/** For each event, so that a script's many requests cannot block the node removal that restores the quorum. */
const PENDING_MAX = 1_000;

/**
 * Audits requests that must also work without a quorum, such as a revocation or stopping a pump. An entry that does not commit in time
 * waits in a file, and is appended at least once.
 */
export class RequestAudit {
  readonly #parts: AuditParts;
  readonly #file: StateFile<Act[]>;
  readonly #log: Logger;
  readonly #pending = new Set<Act>();
  readonly #appending = serial();
  readonly #saving = serial();
  readonly #stopped = new AbortController();
  /** Whether the file has entries. Requests then do not wait for a commit. */
  #isDeferring = false;
  /** A write that has not begun, which later callers share. */
  #nextSave: Promise<void> | undefined;
  /** The sequence number of the last caller's entry that stood for a request. */
  #acceptedSequence = 0;
  #isFailing = false;

  constructor(parts: AuditParts, path: string, log: Logger) {
    this.#parts = parts;
    this.#file = stateFile(path, z.array(actSchema), { log });
    this.#log = log;
  }

  async start(): Promise<void> {
    const saved = (await this.#file.load()) ?? [];
    this.#isDeferring = saved.length > 0;
    for (const act of saved) void this.#append(act);
  }

  stop(): Promise<void> {
    const saved = this.#pending.size > 0 ? this.#save() : this.#saving.idle();
    this.#stopped.abort();
    return saved;
  }

  /** Records the event of the request's operation, unless the caller has. Resolves with a function that records a failure. */
  async begin(
    request: FastifyRequest,
    details: Act['details'],
    act = request.routeOptions.config.operation?.audit,
  ): Promise<(error: unknown) => Promise<unknown>> {
    const { staff } = request.routeOptions.config.operation ?? {};
    if (act === undefined || (await this.#isEntered(request))) return async () => {};
    if ([...this.#pending].filter((each) => each.act === act).length >= PENDING_MAX) {
      // What staff may do, such as stopping a pump, can be urgent.
      if (!staff) throw new LatticeError('COORDINATION_UNAVAILABLE', 'Too many audit entries wait for a quorum.');
      this.#log.warn({ act, ...actorOf(request) }, 'dropped an audit entry, since too many wait for a quorum');
      return async () => {};
    }
    if (this.#stopped.signal.aborted) throw new LatticeError('UNREACHABLE', 'The gateway is stopping.');
    const sequence = await this.record({ act, details: { ...details, ...actorOf(request) } });
    if (sequence === undefined)
      warnCaller(request, `The audit entry (${act}) is deferred until the gateways have a quorum.`);
    return (error) => this.record(failureOf(act, sequence, error, request));
  }

  /** Runs an action between `begin` and, if it fails, the entry for that. */
  async around<T>(
    request: FastifyRequest,
    details: Act['details'],
    action: () => Promise<T>,
    act?: string,
  ): Promise<T> {
    const auditFailure = await this.begin(request, details, act);
    return action().catch(async (error: unknown) => {
      await auditFailure(error);
      throw error;
    });
  }

  /** Like `around`, for a change of accounts. The console's changes are refused without a quorum instead. */
  change<T>(request: FastifyRequest, details: Act['details'], action: () => Promise<T>, act?: string): Promise<T> {
    return request.delegation
      ? auditedRequest(this.#parts, request, details, action, act)
      : this.around(request, details, action, act);
  }

  /** Resolves with the entry's sequence number, or with undefined once it is deferred. Throws COORDINATION_REJECTED if it is malformed. */
  async record(given: Act): Promise<number | undefined> {
    const [act, { clock }] = [checkedAct(given), this.#parts];
    const performedMs = Math.round(clock.wallMs());
    let sequence: number | undefined;
    const appended = this.#append(act, (committed) => (sequence = committed));
    if (!this.#isDeferring) await waitAtMost(clock, WAIT_MS, appended);
    if (sequence !== undefined) return sequence;
    act.details = { ...act.details, performedMs };
    this.#isDeferring = true;
    await this.#save();
    return undefined;
  }

  /** A caller's entry stands for one request. Callers word their own entries, so an admin operation accepts none. */
  async #isEntered(request: FastifyRequest): Promise<boolean> {
    const { audit, access } = request.routeOptions.config.operation ?? {};
    const entry = this.#isDeferring || access === 'admin' ? undefined : await callersEntry(this.#parts, request);
    if (!entry || entry.act !== audit || entry.sequence <= this.#acceptedSequence) return false;
    this.#acceptedSequence = entry.sequence;
    return true;
  }

  #append(act: Act, onCommit?: (sequence: number) => unknown): Promise<void> {
    const log = auditLogOf(this.#parts);
    const attempt = async (): Promise<void> => {
      const outcome = await auditedTransaction(log, act).catch((error: unknown) => this.#report(error));
      if (!outcome.succeeded) return;
      this.#isFailing = false;
      this.#pending.delete(act);
      onCommit?.(outcome.entry.sequence);
      if (this.#isDeferring) await this.#save();
    };
    this.#pending.add(act);
    return this.#appending(() => untilDone(this.#parts.clock, RETRY_MS, attempt, this.#stopped.signal));
  }

  /** Logs the first failure since the last commit, and rethrows. */
  #report(error: unknown): never {
    if (!this.#isFailing) this.#log.warn({ reason: messageOf(error) }, 'audit entries are deferred');
    this.#isFailing = true;
    throw error;
  }

  #save(): Promise<void> {
    // After a restart, the file belongs to the next gateway.
    if (this.#stopped.signal.aborted) return Promise.resolve();
    this.#nextSave ??= this.#saving(async () => {
      this.#nextSave = undefined;
      this.#isDeferring = this.#pending.size > 0;
      await this.#file.save([...this.#pending]);
    }).catch((error: unknown) => this.#log.warn({ reason: messageOf(error) }, 'failed to save deferred audit entries'));
    return this.#nextSave;
  }
}
