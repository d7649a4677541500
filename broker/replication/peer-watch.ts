import { type Beat, MUTE_TICKS, type Network, SILENT_TICKS } from './protocol.ts';

interface Peer {
  beat?: Beat | undefined;
  /** Ticks since the last beat. */
  silent: number;
  /** Those of them in which the peer has been reachable without interruption. */
  ignored: number;
}

/** Links may take this long to connect after a start. */
const START_TICKS = 12;

/** Judges the peers by their beats, which is faster than waiting for a link to time out. */
export class PeerWatch {
  readonly #network: Network;
  #peers = new Map<string, Peer>();

  constructor(network: Network) {
    this.#network = network;
  }

  get ids(): string[] {
    return [...this.#peers.keys()];
  }

  /** Whether the other brokers form a majority without this one. */
  get isOutnumbered(): boolean {
    return this.#peers.size >= 2;
  }

  set(ids: readonly string[]): void {
    const fresh = (): Peer => ({ silent: SILENT_TICKS - START_TICKS, ignored: 0 });
    this.#peers = new Map(ids.map((id) => [id, this.#peers.get(id) ?? fresh()]));
  }

  onBeat(from: string, beat: Beat): void {
    this.#peers.set(from, { beat, silent: 0, ignored: 0 });
  }

  tick(): void {
    const reachable = this.#network.reachable();
    for (const [id, peer] of this.#peers) {
      peer.silent += 1;
      peer.ignored = reachable.includes(id) ? peer.ignored + 1 : 0;
      if (peer.silent >= SILENT_TICKS) peer.beat = undefined;
    }
  }

  /** The latest beat of each peer that is not silent. */
  beats(): [string, Beat][] {
    return [...this.#peers].flatMap(([id, { beat }]) => (beat === undefined ? [] : [[id, beat] as [string, Beat]]));
  }

  has(id: string): boolean {
    return this.#peers.has(id);
  }

  isHeard(id: string): boolean {
    return this.#peers.get(id)?.beat !== undefined;
  }

  /** Whether the peer has missed a beat or its link is down, which may or may not last. */
  isQuiet(id: string): boolean {
    return (this.#peers.get(id)?.silent ?? SILENT_TICKS) > 2 || !this.#network.reachable().includes(id);
  }

  /** Whether the peer is running, but without replication. */
  isMute(id: string): boolean {
    return (this.#peers.get(id)?.ignored ?? 0) >= MUTE_TICKS;
  }

  /** Whether the peer is silent, and not because this broker is cut off. */
  isLost(id: string): boolean {
    if ((this.#peers.get(id)?.silent ?? SILENT_TICKS) < SILENT_TICKS || this.isMute(id)) return false;
    const isRecent = ({ beat, silent }: Peer): boolean => beat !== undefined && silent < SILENT_TICKS - 2;
    return !this.isOutnumbered || [...this.#peers.values()].some(isRecent);
  }
}
