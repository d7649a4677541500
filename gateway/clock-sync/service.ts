import { join } from 'node:path';
import type { Logger } from 'pino';
import type { PreviousSiteKey } from '../../core/auth/index.ts';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type StateFile, stateFile, versioned } from '../../core/base/files/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import { serial } from '../../core/base/structures/index.ts';
import type { Clock, ClockStep, TimeDoubt, Timer } from '../../core/base/time/index.ts';
import { SystemClockWatch, type SystemClockWatchOptions } from '../../core/device/clock-sync/mesh-clock/index.ts';
import type { TimeKind } from '../../core/device/clock-sync/mesh-time/index.ts';
import type { ClockStatus, TimeTarget } from '../../core/protocol/index.ts';
import type { Consensus } from '../cluster/bootstrap/index.ts';
import type { GatewayIdentity } from '../cluster/transport/index.ts';
import type { ClockConfig } from './config.ts';
import {
  CLOCK_NODE_DEFAULTS,
  type ClockEffect,
  type ClockEvent,
  ClockNode,
  type SavedClock,
  savedClockSchema,
} from './core/index.ts';
import { MqttResponder, noDeviceTimeCounts, UdpResponder } from './devices/index.ts';
import { type ClockCarrier, clockCarrier, type TimeTopics } from './messages/index.ts';
import { ClockNotes } from './notes.ts';
import { NtpServer } from './ntp/index.ts';
import { GatewayProbes, type ProbePeer, randomToken } from './probe/index.ts';
import { referenceOf, type TimeReference } from './reference/index.ts';
import { type Role, RoleWatch } from './role.ts';

const FILE = versioned('clock.json');

export interface ClockServiceOptions {
  config: ClockConfig;
  agreement: Consensus;
  own: GatewayIdentity;
  /** Every gateway of the site. */
  gateways: readonly string[];
  siteKey: string;
  previousSiteKeys?: readonly PreviousSiteKey[] | undefined;
  dataDir: string;
  topics: TimeTopics;
  clock: Clock;
  random: Random;
  log: Logger;
  /** Time since the machine booted, including suspend; used to detect a suspend. Default: the system's uptime. */
  uptimeMs?: SystemClockWatchOptions['uptimeMs'];
  /** Called whenever the time that `wallMs` returns is stepped. */
  onStep?: (step: ClockStep) => void;
}

/** A reading of mesh time and what it is synchronised to. */
export interface MeshReading {
  ms: number;
  /** Maximum error of `ms`; infinite while there is no mesh time (kind `none`). */
  uncertaintyMs: number;
  kind: TimeKind;
}

/** Stratum assumed for a time reference that only another gateway has configured: the highest that NTP clients can still use. */
const STRATUM_UNKNOWN = 14;
/** Placeholder address: nothing is sent to port 0. */
const NO_ADDRESS = { host: '127.0.0.1', port: 0 };

/**
 * Runs this gateway's clock synchronization: the ClockNode, its offset probes and messages, the external time reference and the
 * saved state.
 */
export class ClockService {
  /** The last time that the previous run saved. */
  savedMs: number | undefined;
  readonly #options: ClockServiceOptions;
  readonly #boot = randomToken();
  readonly #file: StateFile<SavedClock>;
  readonly #carrier: ClockCarrier;
  readonly #probes: GatewayProbes;
  readonly #reference: TimeReference | undefined;
  readonly #ntp: NtpServer | undefined;
  readonly #deviceAnswers: UdpResponder | undefined;
  readonly #requests: MqttResponder;
  readonly #role: RoleWatch;
  readonly #notes: ClockNotes;
  readonly #system: SystemClockWatch;
  #node: ClockNode | undefined;
  #timer: Timer | undefined;
  #stops: (() => void)[] = [];
  readonly #saving = serial();
  #probedText = '';
  #isStopped = false;

  constructor(options: ClockServiceOptions) {
    const { config, agreement, own, siteKey, previousSiteKeys, dataDir, topics, clock, random, log } = options;
    this.#options = options;
    this.#file = stateFile(join(dataDir, FILE), savedClockSchema, { isPlain: true });
    const { transport } = agreement;
    this.#carrier = clockCarrier({ own, siteKey, transport, topics });
    const ways = { transport, topics, listen: config.probe ?? agreement.listen };
    this.#probes = new GatewayProbes({ own, boot: this.#boot, clock, siteKey, random, log }, ways);
    this.#notes = new ClockNotes({ log, clock, uncertaintyMsMax: config.uncertaintyMsMax, probes: this.#probes });
    this.#reference = referenceOf(config.reference, { clock, random: random.fork('reference'), log });
    this.#ntp =
      config.ntp &&
      new NtpServer({ ...config.ntp, clock, log, meshAt: (monotonicMs) => this.#ntpReading(monotonicMs) });
    const answers = { name: own.name, clock, meshAt: (monotonicMs: number) => this.meshAt(monotonicMs) };
    const { listen } = config.devices;
    this.#deviceAnswers = listen && new UdpResponder({ ...answers, siteKey, previousSiteKeys, listen });
    this.#requests = new MqttResponder({
      ...answers,
      gateways: options.gateways,
      meshAt: (monotonicMs) => this.#servedAt(monotonicMs),
    });
    this.#system = new SystemClockWatch({ clock, uptimeMs: options.uptimeMs, onJump: (jump) => this.#onJump(jump) });
    this.#role = new RoleWatch(agreement, own.name, clock, (role) => this.#onRole(role));
  }

  /** Rejects with PORT_TAKEN or PORT_UNUSABLE. */
  async start(): Promise<void> {
    const { clock } = this.#options;
    const saved = await this.#file.load();
    this.savedMs = saved?.lastMs;
    this.#node = this.#newNode(saved);
    this.#system.start();
    await this.#probes.start(this.#options.gateways.length === 1);
    this.#stops = [
      this.#probes.onExchange(({ peer, boot, path, ...exchange }) =>
        this.#do({ type: 'exchange', peer, boot, path, exchange }),
      ),
      this.#carrier.onMessage((from, message) => {
        // Check the system clock first, so that the node learns of a suspend before it applies the master's correction.
        if (message?.type === 'adjust') this.#system.look();
        this.#do({ type: 'message', from, message });
      }),
    ];
    if (this.#reference !== undefined) {
      const stop = this.#reference.onSample(({ atMonotonicMs: atMs, utcMs, uncertaintyMs }) =>
        this.#do({ type: 'reference', atMs, utcMs, uncertaintyMs }),
      );
      this.#stops.push(stop);
      await this.#reference.start();
    }
    await this.#ntp?.start();
    await this.#deviceAnswers?.start();
    this.#role.start();
    this.#notes.start();
    this.#arm(clock.monotonicMs());
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#role.stop();
    this.#notes.stop();
    this.#system.stop();
    for (const stop of this.#stops.splice(0)) stop();
    await Promise.all([
      this.#probes.stop(),
      this.#reference?.stop(),
      this.#ntp?.stop(),
      this.#deviceAnswers?.stop(),
      this.#saving.idle(),
    ]);
  }

  get probePort(): number | undefined {
    return this.#probes.port;
  }

  get ntpPort(): number | undefined {
    return this.#ntp?.address.port;
  }

  /** The response to a device's MQTT time request; undefined if the message is not one. */
  answer(topic: string, payload: Uint8Array): { topic: string; payload: string } | undefined {
    return this.#requests.answer(topic, payload, this.#options.clock.monotonicMs());
  }

  meshAt(monotonicMs: number): MeshReading {
    const node = this.#node;
    if (node === undefined || node.clock.kind === 'none') {
      const { clock } = this.#options;
      const ms = this.#system.wallMs() - clock.monotonicMs() + monotonicMs;
      return { ms, uncertaintyMs: Number.POSITIVE_INFINITY, kind: 'none' };
    }
    return { ...node.at(monotonicMs), kind: node.clock.kind };
  }

  get isKnown(): boolean {
    return this.#node !== undefined && this.#node.clock.kind !== 'none';
  }

  /** The time for timestamps: mesh time, or system time until mesh time is established. */
  wallMs(): number {
    const { clock } = this.#options;
    const node = this.#node;
    return node === undefined || node.clock.kind === 'none' ? this.#system.wallMs() : node.at(clock.monotonicMs()).ms;
  }

  /** Why `wallMs` may be wrong; undefined if it is trusted. Does not take a recent clock step into account. */
  doubt(): TimeDoubt | undefined {
    return this.#node === undefined ? 'unsynchronized' : this.#node.doubt(this.#options.clock.monotonicMs());
  }

  /** Infinite while there is no mesh time. */
  uncertaintyMs(): number {
    return this.meshAt(this.#options.clock.monotonicMs()).uncertaintyMs;
  }

  /** Sets mesh time for an operator. Throws TIME_NOT_MASTER or TIME_NO_REFERENCE. */
  set(to: TimeTarget): ClockStatus {
    const { clock, log } = this.#options;
    const nowMs = clock.monotonicMs();
    const node = this.#node;
    if (node === undefined || !node.isMaster) {
      const master = node?.status(nowMs).master;
      const hint = master === undefined ? 'There is no leader.' : `The leader is ${master}.`;
      throw new LatticeError('TIME_NOT_MASTER', `This gateway is not the site leader. ${hint}`);
    }
    const reference = node.referenceNow(nowMs);
    if (to === 'reference' && reference === undefined) {
      throw new LatticeError('TIME_NO_REFERENCE', 'This gateway has no recent sample from an external time reference.');
    }
    const beforeMs = node.at(nowMs).ms;
    const ms = to === 'reference' ? (reference?.ms ?? beforeMs) : to === 'wall' ? clock.wallMs() : to;
    const isAbsolute = to === 'reference' && reference !== undefined;
    const uncertaintyMs = isAbsolute ? reference.uncertaintyMs : 0;
    log.warn({ to, byMs: ms - beforeMs }, 'operator is setting mesh time');
    const kind = isAbsolute ? 'absolute' : 'relative';
    this.#do({ type: 'set', shownMs: ms, uncertaintyMs, kind, isSystemTime: to === 'wall' });
    return this.status();
  }

  status(): ClockStatus {
    const { clock, config } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#node === undefined) throw new LatticeError('INTERNAL', 'The clock service has not been started.');
    const status = this.#node.status(nowMs);
    const { uncertaintyMs, master, correctionMs, refused, members, ...rest } = status;
    const reference = this.#reference?.state();
    return {
      ...rest,
      ...defined({ uncertaintyMs: Number.isFinite(uncertaintyMs) ? uncertaintyMs : undefined, master, correctionMs }),
      ...defined({ doubt: this.doubt() }),
      aheadOfWallMs: status.ms - clock.wallMs(),
      uncertaintyMsMax: config.uncertaintyMsMax,
      refused: this.#refusals(refused),
      members: members.map((member) => defined(member) as ClockStatus['members'][number]),
      ...(reference === undefined ? {} : { reference }),
    };
  }

  /** Sums rejected gateway messages, probes and device requests by reason. */
  #refusals(messages: Record<string, number>): Record<string, number> {
    const probes = this.#probes.counters();
    const devices = [this.#requests.counts, this.#deviceAnswers?.counts ?? noDeviceTimeCounts()];
    const all: Record<string, number>[] = [
      messages,
      probes.refused,
      // Samples discarded because event loop lag distorted their round trip.
      { lag: probes.rejectedLag },
      ...devices.map(({ malformed, forged, replayed }) => ({ malformed, forged, replayed })),
    ];
    const sums: Record<string, number> = {};
    for (const [reason, count] of all.flatMap((counts) => Object.entries(counts))) {
      sums[reason] = (sums[reason] ?? 0) + count;
    }
    return sums;
  }

  #newNode(saved: SavedClock | undefined): ClockNode {
    const { config, own, clock } = this.#options;
    const { roundMs, stableBackoff, probesPerRound, average, gammaMs, trusted, uncertaintyMsMax } = config;
    const options = { roundMs, stableBackoff, probesPerRound, average, gammaMs, trusted, uncertaintyMsMax };
    const start = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs(), saved };
    return new ClockNode({ ...CLOCK_NODE_DEFAULTS, ...options, name: own.name, boot: this.#boot }, start);
  }

  #onRole({ peers, ...role }: Role): void {
    const { config, own } = this.#options;
    const known = new Map<string, ProbePeer>([...peers, ...config.peers].map((peer) => [peer.name, peer]));
    // A member without a known address can still be probed over the transports that need none, such as MQTT.
    const others = role.members.filter((name) => name !== own.name);
    const probed = others.map((name) => known.get(name) ?? { name, ...NO_ADDRESS });
    const text = JSON.stringify(probed);
    if (text !== this.#probedText) this.#probes.setPeers(probed);
    this.#probedText = text;
    this.#do({ type: 'role', ...role });
  }

  #onJump({ byMs, sleptMs }: { byMs: number; sleptMs: number }): void {
    const { clock, log } = this.#options;
    const isSuspend = sleptMs > 0;
    if (isSuspend) log.warn({ forMs: sleptMs }, 'system resumed from suspend');
    else log.warn({ byMs: Math.round(byMs) }, 'the system clock was set');
    this.#do({ type: 'system', wallMs: clock.wallMs(), isSuspend });
    if (isSuspend) this.#do({ type: 'slept', forMs: sleptMs });
  }

  #do(event: ClockEvent): void {
    const node = this.#node;
    if (node === undefined || this.#isStopped) return;
    const nowMs = this.#options.clock.monotonicMs();
    const dueMs = node.nextDueMs;
    for (const effect of node.step(event, nowMs)) this.#carryOut(effect);
    if (node.nextDueMs !== dueMs) this.#arm(nowMs);
  }

  #arm(nowMs: number): void {
    const { clock } = this.#options;
    this.#timer?.cancel();
    if (this.#isStopped || this.#node === undefined) return;
    // Add 1 ms: timers count whole milliseconds and may fire one early, which would cost a second wakeup.
    this.#timer = clock.setTimer(Math.max(0, Math.ceil(this.#node.nextDueMs - nowMs)) + 1, () => {
      this.#do({ type: 'tick' });
      this.#arm(clock.monotonicMs());
    });
  }

  #carryOut(effect: ClockEffect): void {
    switch (effect.type) {
      case 'send':
        this.#carrier.send(effect.to, effect.message);
        break;
      case 'probe':
        this.#probes.probe(effect.peer, effect.count, effect.spacingMs);
        break;
      case 'save':
        this.#save(effect.saved);
        break;
      case 'step':
        this.#options.onStep?.(effect.step);
        break;
      case 'note':
        this.#notes.tell(effect.note);
        break;
    }
  }

  #save(saved: SavedClock): void {
    const { log } = this.#options;
    void this.#saving(() => this.#file.save(`${JSON.stringify(saved)}\n`)).catch((error: unknown) =>
      log.warn({ reason: messageOf(error) }, 'failed to save the clock state'),
    );
  }

  /**
   * The time served to clients. An implausible time, such as 1970, is served as "no time": a device then keeps its own, or
   * timestamps its readings later.
   */
  #servedAt(monotonicMs: number): MeshReading {
    const reading = this.meshAt(monotonicMs);
    if (this.#node?.doubt(monotonicMs) !== 'implausible') return reading;
    return { ms: reading.ms, uncertaintyMs: Number.POSITIVE_INFINITY, kind: 'none' };
  }

  #ntpReading(monotonicMs: number) {
    const { ms, uncertaintyMs, kind } = this.#servedAt(monotonicMs);
    if (kind === 'none') return { kind };
    const referenceStratum = this.#reference?.state().stratum ?? STRATUM_UNKNOWN;
    return kind === 'absolute' ? { kind, ms, uncertaintyMs, referenceStratum } : { kind, ms, uncertaintyMs };
  }
}

function defined<T extends object>(fields: T): { [Key in keyof T]?: Exclude<T[Key], undefined> } {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as { [Key in keyof T]?: Exclude<T[Key], undefined> };
}
