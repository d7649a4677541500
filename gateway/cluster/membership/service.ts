import type { Logger } from 'pino';
import type { ErrorCode } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, COARSE_GRID_MS, type Timer } from '../../../core/base/time/index.ts';
import type { MembershipStatus } from '../../../core/protocol/index.ts';
import { Carrier } from './carrier.ts';
import type { MembershipConfig } from './config.ts';
import { type StateChange, SWIM_DEFAULTS, Swim, type SwimEffect, type SwimEvent, type SwimNote } from './core/index.ts';
import { Discovery } from './discovery/index.ts';
import { UdpSocket } from './socket/udp-socket.ts';
import type { ClusterMember, Connections } from './types.ts';
import { membershipKey, type Refusal } from './wire/index.ts';

export interface MembershipOptions {
  config: MembershipConfig;
  own: { site: string; name: string };
  siteKey: string;
  /** Default UDP bind address, unless the configuration sets one. */
  host: string;
  /** This gateway's host:port, announced for discovery. */
  address?: string | undefined;
  connections: Connections;
  /** Subscribes to the member list at start and returns an unsubscribe function. The alternative is to call setMembers. */
  follow?: (tell: (members: readonly ClusterMember[]) => void) => () => void;
  clock: Clock;
  random: Random;
  log: Logger;
}

/** Failure detection for the member gateways: runs the SWIM state machine over a UDP socket and the gateway connections. */
export class Membership {
  readonly #options: MembershipOptions;
  readonly #swim: Swim;
  readonly #carrier: Carrier;
  readonly #socket: UdpSocket;
  readonly #discovery: Discovery;
  readonly #listeners = new Set<() => void>();
  #isAgreed = false;
  #timer: Timer | undefined;
  #armedForMs = Number.POSITIVE_INFINITY;
  #dead: ReadonlySet<string> = new Set();
  #stops: (() => void)[] = [];
  #state: 'new' | 'started' | 'stopped' = 'new';

  constructor(options: MembershipOptions) {
    const { config, own, siteKey, host, connections, clock, random, log } = options;
    const { probePeriodMs, pingTimeoutMs, suspicionPeriods, refusedTimeoutMs, listen } = config;
    this.#options = options;
    this.#swim = new Swim({
      ...SWIM_DEFAULTS,
      probePeriodMs,
      pingTimeoutMs,
      suspicionPeriods,
      refusedTimeoutMs,
      name: own.name,
      random: random.fork('swim'),
      heardAtMs: (name) => connections.heardAtMs?.(name),
    });
    this.#carrier = new Carrier({
      own: own.name,
      key: membershipKey(siteKey, own.site),
      clock,
      connections,
      onMessage: (from, path, message) => this.#do({ type: 'message', from, path, message }),
      onHere: (from, here, source) => this.#discovery.onHere(from, here, source),
      onRefused: (refusal) => this.#logRefused(refusal),
      onUnresolved: (peer, unresolved, reason) =>
        log.warn({ peer, host: unresolved, reason }, 'cannot resolve a gateway address; probing it over TCP'),
    });
    this.#socket = new UdpSocket({
      listen: { host: listen.host ?? host, port: listen.port },
      onPacket: (bytes, from) => this.#carrier.receive(bytes, from),
      onBroken: (reason, delayMs) => log.warn({ reason, delayMs }, 'membership socket failed; reopening'),
      clock,
      random: random.fork('socket'),
    });
    this.#discovery = new Discovery({
      config: config.discovery,
      own,
      address: options.address,
      clock,
      resolve: (name) => this.#socket.resolve(name),
      sendHere: (to, here) => this.#carrier.sendHere(to, here),
      onError: (reason) => log.warn({ reason }, 'multicast discovery failed'),
    });
  }

  /** Call once. Rejects with PORT_TAKEN, PORT_UNUSABLE and others. */
  async start(): Promise<void> {
    if (this.#state !== 'new') return;
    this.#state = 'started';
    await this.#socket.start();
    this.#carrier.start(this.#socket);
    this.#discovery.start();
    const { connections, follow } = this.#options;
    const stop = connections.onPeerDown((name, { refused }) => {
      if (refused) this.#do({ type: 'refused', name });
    });
    this.#stops.push(stop);
    if (follow !== undefined) this.#stops.push(follow((members) => this.setMembers(members)));
  }

  /** Notifies the peers that this gateway is leaving. Idempotent. */
  async stop(): Promise<void> {
    if (this.#state === 'started') this.#do({ type: 'leave' });
    this.#state = 'stopped';
    this.#timer?.cancel();
    for (const stop of this.#stops.splice(0)) stop();
    this.#carrier.stop();
    await Promise.all([this.#discovery.stop(), this.#socket.stop()]);
  }

  /** Sets the cluster members, including this gateway unless it was removed. */
  setMembers(members: readonly ClusterMember[]): void {
    const { own, config } = this.#options;
    const others = members.filter(({ name }) => name !== own.name);
    this.#isAgreed = others.length < members.length;
    const heard = this.#isAgreed ? others : [];
    // Ignore an empty member list, which means that this gateway is still starting.
    if (members.length > 0) this.#carrier.setPeers(new Map(heard.map(({ name, host }) => [name, host])), config.peers);
    this.#do({ type: 'members', names: members.map(({ name }) => name) });
    this.#noteDead();
  }

  /** All member gateways, including this one. */
  members(): MembershipStatus['members'] {
    const { own, clock } = this.#options;
    const nowMs = clock.monotonicMs();
    const { members, incarnation } = this.#swim.status();
    const ofOthers = members.map(({ name, state, incarnation, sinceMs, heardMs }) => ({
      name,
      state,
      incarnation,
      forMs: Math.round(nowMs - sinceMs),
      ...(heardMs === undefined ? {} : { heardAgoMs: Math.round(nowMs - heardMs) }),
    }));
    return this.#isAgreed ? [{ name: own.name, state: 'alive', incarnation, forMs: 0 }, ...ofOthers] : ofOthers;
  }

  dead(): ReadonlySet<string> {
    return this.#dead;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get port(): number | undefined {
    return this.#socket.port;
  }

  status(): MembershipStatus {
    const { incarnation, localHealth, queued, queueDropped, counters } = this.#swim.status();
    const { fromNobody, ...counted } = counters;
    const { counts } = this.#carrier.refusals;
    return {
      ...(this.#socket.port === undefined ? {} : { port: this.#socket.port }),
      incarnation,
      localHealth,
      members: this.members(),
      found: this.#foundGateways(),
      counters: { ...counted, queued, queueDropped, ...this.#carrier.counters },
      refused: { ...counts, nobody: counts.nobody + fromNobody },
    };
  }

  #foundGateways(): MembershipStatus['found'] {
    const { clock } = this.#options;
    const agreed = new Set(this.members().map(({ name }) => name));
    const nowMs = clock.monotonicMs();
    return this.#discovery.list(agreed).map(({ seenMs, ...found }) => ({
      ...found,
      seenAgoMs: Math.round(nowMs - seenMs),
    }));
  }

  #do(event: SwimEvent): void {
    if (this.#state === 'stopped') return;
    for (const effect of this.#swim.step(event, this.#options.clock.monotonicMs())) this.#carryOut(effect);
    this.#arm();
  }

  /** Arms the timer for SWIM's next deadline. The timer also moves later, so the process does not wake for an answered ping's timeout. */
  #arm(): void {
    const { clock } = this.#options;
    const dueMs = this.#swim.nextDueMs;
    if (this.#state !== 'started' || dueMs === Number.POSITIVE_INFINITY || this.#armedForMs === dueMs) return;
    this.#timer?.cancel();
    this.#armedForMs = dueMs;
    const onDue = (): void => {
      this.#armedForMs = Number.POSITIVE_INFINITY;
      if (this.#swim.nextDueMs <= clock.monotonicMs()) this.#do({ type: 'tick' });
      else this.#arm();
    };
    const precision = dueMs % COARSE_GRID_MS === 0 ? 'coarse' : undefined;
    this.#timer = clock.setTimer(Math.max(1, Math.ceil(dueMs - clock.monotonicMs())), onDue, precision);
  }

  #carryOut(effect: SwimEffect): void {
    switch (effect.type) {
      case 'send':
        this.#carrier.send(effect.to, effect.path, effect.message);
        break;
      case 'changed':
        this.#notifyChanged(effect.change);
        this.#noteDead();
        break;
      case 'note':
        this.#logNote(effect.note);
        break;
    }
  }

  #noteDead(): void {
    const gone = this.#swim.status().members.filter(({ state }) => state === 'dead' || state === 'left');
    const dead = new Set(gone.map(({ name }) => name));
    if (dead.size === this.#dead.size && [...dead].every((name) => this.#dead.has(name))) return;
    this.#dead = dead;
    for (const listener of this.#listeners) listener();
  }

  #notifyChanged(change: StateChange): void {
    const { log } = this.#options;
    const { name, from, to, by, incarnation } = change;
    const details = { member: name, from, to, by, incarnation };
    if (to === 'dead') log.warn(details, 'gateway unresponsive; declared dead');
    else if (to === 'left') log.info(details, 'gateway left');
    else if (to === 'alive' && from !== 'suspect') log.info(details, 'gateway rejoined');
    else log.debug(details, to === 'suspect' ? 'gateway suspected' : 'gateway responding again');
  }

  #logNote(note: SwimNote): void {
    const { log } = this.#options;
    switch (note.kind) {
      case 'refuted':
        log.info(note, 'refuted a report that this gateway had failed');
        break;
      case 'stoodStill':
        log.debug(note, 'process stalled; ignoring probe timeouts');
        break;
      case 'fromNobody':
        break;
    }
  }

  #logRefused(refusal: Refusal): void {
    this.#options.log.warn(
      { code: 'MEMBERSHIP_PACKET_REFUSED' satisfies ErrorCode, ...refusal },
      'rejected a membership packet',
    );
  }
}
