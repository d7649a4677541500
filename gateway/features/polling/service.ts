import type { AccountDirectory } from '../../../core/auth/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { repeat, type Timer } from '../../../core/base/time/index.ts';
import { type Poll, type Polling, parsePolling, Scheduler } from '../../../core/inputs/polling/index.ts';
import type { GatewayStatus } from '../../../core/protocol/index.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import { type Beat, Election, SILENCE_MS } from '../../latest/index.ts';
import { type Assignment, type Host, PolledDevice } from './device.ts';

const CHANNEL = 'polling';
const TICK_MS = 500;

export interface PollingOptions extends Omit<Host, 'scheduler' | 'counts'> {
  accounts: Pick<AccountDirectory, 'records' | 'isRevoked'>;
  transport: Pick<Transport, 'send' | 'onFrame' | 'peers'>;
  isBrokerUp: () => boolean;
}

/**
 * Runs this gateway's share of the polled devices. A device that names its node is polled there, and all others by one gateway,
 * which is elected without a quorum. That gateway also reports the devices of a node that is down as offline.
 */
export class PollingService {
  readonly #options: PollingOptions;
  readonly #host: Host;
  readonly #election: Election;
  /** Each polled device's assignment, by account name. A string in its place says why the device's settings cannot be used. */
  readonly #assignments = new Map<string, Assignment | string>();
  readonly #devices = new Map<string, PolledDevice>();
  readonly #stopping = new Set<Promise<void>>();
  readonly #unlisten: () => void;
  #timer: Timer | undefined;
  #tickedMs = 0;

  constructor(options: PollingOptions) {
    const { clock, gateway, transport } = options;
    this.#options = options;
    this.#host = { ...options, scheduler: new Scheduler(clock), counts: { polls: 0, failed: 0, skipped: 0 } };
    this.#election = new Election(gateway, clock.monotonicMs());
    this.#unlisten = transport.onFrame(CHANNEL, (peer, [isReady, isActing]) =>
      this.#election.hear(peer, { isReady: isReady === 1, isActing: isActing === 1 }, clock.monotonicMs()),
    );
  }

  /** Call when an account has changed. */
  update(name: string): void {
    const { accounts, clock } = this.#options;
    const { poll, isRemoved, issue = 0, updatedMs = 0 } = accounts.records.get(name) ?? {};
    this.#assignments.delete(name);
    try {
      if (poll !== undefined && !isRemoved && !accounts.isRevoked(name, issue))
        this.#assignments.set(name, { ...parsePolling(poll), name, issue, revision: updatedMs });
    } catch (error) {
      this.#assignments.set(name, `Its settings are invalid: ${messageOf(error)}`);
    }
    if (this.#assignments.size === 0) this.#sleep();
    else if (this.#timer === undefined) {
      this.#tickedMs = clock.monotonicMs();
      this.#election.reset(this.#tickedMs, false);
      this.#timer = repeat(clock, TICK_MS, () => this.#tick());
    }
    this.#reconcile(name);
  }

  /** Polls a device once. The poll is queued in the scheduler, so that it shares one connection with the regular polls of that endpoint. */
  readOnce(polling: Polling): Promise<Poll | Error> {
    const { promise, resolve } = Promise.withResolvers<Poll | Error>();
    const job = this.#host.scheduler.add({ ...parsePolling(polling), timeZone: this.#host.timeZone, onPoll: resolve });
    return promise.finally(job.remove);
  }

  status(): GatewayStatus['polling'] {
    return this.#devices.size === 0 ? undefined : { devices: this.#devices.size, ...this.#host.counts };
  }

  problems(): NonNullable<GatewayStatus['problems']> {
    return [...this.#assignments].flatMap(([name, assignment]) => {
      const reason = typeof assignment === 'string' ? assignment : this.#devices.get(name)?.problem;
      if (reason === undefined) return [];
      return findingOf('POLL_FAILED', { device: name }, { device: this.#options.nameOf(name), cause: reason });
    });
  }

  async stop(): Promise<void> {
    this.#unlisten();
    this.#assignments.clear();
    this.#sleep();
    for (const name of this.#devices.keys()) this.#reconcile(name);
    await Promise.all(this.#stopping);
  }

  #sleep(): void {
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    this.#timer = undefined;
    this.#election.reset(this.#options.clock.monotonicMs(), false);
    this.#beat(this.#election);
  }

  #tick(): void {
    const nowMs = this.#options.clock.monotonicMs();
    const peers = this.#peers();
    // After a stall, another gateway may have taken over.
    if (nowMs - this.#tickedMs >= SILENCE_MS && peers.length > 0) this.#election.reset(nowMs, true);
    this.#tickedMs = nowMs;
    this.#election.update(this.#options.isBrokerUp(), peers, nowMs);
    this.#beat(this.#election);
    for (const name of this.#assignments.keys()) this.#reconcile(name, peers);
  }

  #beat({ isReady, isActing }: Beat): void {
    const bytes = Buffer.of(Number(isReady), Number(isActing));
    for (const { id } of this.#peers()) this.#options.transport.send(id, CHANNEL, bytes);
  }

  /** The other gateways of this site. */
  #peers(): ReturnType<Transport['peers']> {
    return this.#options.transport.peers().filter(({ id }) => !id.includes('/'));
  }

  #reconcile(name: string, peers = this.#peers()): void {
    const found = this.#assignments.get(name);
    const assignment = typeof found === 'string' ? undefined : found;
    const node = assignment?.node;
    const isStandIn = !peers.some(({ id, isUp }) => id === node && isUp) && this.#election.isActing;
    const wanted = node === this.#options.gateway || isStandIn ? assignment : undefined;
    const running = this.#devices.get(name);
    if (running?.assignment === wanted) return;
    this.#devices.delete(name);
    if (running !== undefined) {
      const stopped = running.stop(wanted !== undefined).finally(() => this.#stopping.delete(stopped));
      this.#stopping.add(stopped);
    }
    if (wanted === undefined) return;
    const device = new PolledDevice(this.#host, wanted);
    this.#devices.set(name, device);
    device.start();
  }
}
