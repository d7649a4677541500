import type { Clock } from '../../../core/base/time/index.ts';
import type { Unsubscribe } from '../../cluster/transport/index.ts';
import { ProbeDriver, type ProbeEndOptions } from './driver.ts';
import { ProbeListeners } from './listeners.ts';
import { probeKey } from './packet.ts';
import type { ProbeCounters, ProbePathName, ProbePeer, ProbeSource, Refusal } from './types.ts';

/** A shared channel that delivers packets to peers by name. */
export interface Carrier {
  path: ProbePathName;
  /** Returns false if the packet was not sent. */
  send(peer: string, bytes: Buffer): boolean;
  /** `bearer` is the peer that delivered the packet, if known. */
  onPacket(listener: (packet: { bytes: Buffer; address: string; bearer?: string }) => void): Unsubscribe;
}

export interface CarriedProbesOptions extends ProbeEndOptions {
  siteKey: string;
}

/**
 * Probes over the gateways' existing connections, for networks that block UDP. Timestamps are taken on the main thread, so other
 * work there lengthens the round trip and increases the uncertainty.
 */
export abstract class CarriedProbes implements ProbeSource {
  readonly #clock: Clock;
  readonly #carrier: Carrier;
  readonly #driver: ProbeDriver;
  readonly #listeners = new ProbeListeners();
  #unsubscribe: Unsubscribe | undefined;

  constructor(options: CarriedProbesOptions, carrier: Carrier) {
    this.#clock = options.clock;
    this.#carrier = carrier;
    this.#driver = new ProbeDriver({
      ...options,
      path: carrier.path,
      key: probeKey(options.siteKey),
      send: (peer, bytes) => carrier.send(peer, bytes),
      onExchange: this.#listeners.notifyExchange,
      onUnanswered: this.#listeners.notifyUnanswered,
    });
  }

  start(): void {
    this.#unsubscribe ??= this.#carrier.onPacket((packet) => {
      const receivedMs = this.#clock.monotonicMs();
      this.#driver.receive({ ...packet, receivedMs, waitedMsMax: 0 });
    });
  }

  stop(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
    this.#driver.stop();
  }

  setPeers(peers: readonly ProbePeer[]): void {
    this.#driver.setPeers(peers.map(({ name }) => name));
  }

  probe(peer: string, count: number, spacingMs: number): void {
    this.#driver.probe(peer, count, spacingMs);
  }

  onExchange: ProbeSource['onExchange'] = (listener) => this.#listeners.onExchange(listener);
  onUnanswered: ProbeSource['onUnanswered'] = (listener) => this.#listeners.onUnanswered(listener);

  counters(): ProbeCounters {
    return this.#driver.counters();
  }

  /** The latest rejected packet for each combination of reason, address and sender, newest first. */
  refusals(): Refusal[] {
    return this.#driver.refusals();
  }
}
