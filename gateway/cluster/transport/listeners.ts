import { LatticeError } from '../../../core/base/errors/index.ts';
import {
  type FrameListener,
  mayUse,
  type PeerDown,
  type PeerId,
  type StreamListener,
  type Transport,
  type Unsubscribe,
} from './types.ts';

export class Listeners implements Pick<Transport, 'onFrame' | 'onStream' | 'onPeerUp' | 'onPeerDown'> {
  readonly #frames = new Map<string, FrameListener>();
  readonly #streams = new Map<string, StreamListener>();
  readonly #ups = new Set<(peer: PeerId) => void>();
  readonly #downs = new Set<(peer: PeerId, down: PeerDown) => void>();

  onFrame(channel: string, listener: FrameListener): Unsubscribe {
    return only(this.#frames, channel, listener);
  }

  onStream(channel: string, listener: StreamListener): Unsubscribe {
    return only(this.#streams, channel, listener);
  }

  onPeerUp(listener: (peer: PeerId) => void): Unsubscribe {
    this.#ups.add(listener);
    return () => this.#ups.delete(listener);
  }

  onPeerDown(listener: (peer: PeerId, down: PeerDown) => void): Unsubscribe {
    this.#downs.add(listener);
    return () => this.#downs.delete(listener);
  }

  /** The channel's listener; undefined if there is none or the peer may not use the channel. */
  frameListener(channel: string, peer: PeerId): FrameListener | undefined {
    return mayUse(peer, channel) ? this.#frames.get(channel) : undefined;
  }

  streamListener(channel: string, peer: PeerId): StreamListener | undefined {
    return mayUse(peer, channel) ? this.#streams.get(channel) : undefined;
  }

  notifyUp(peer: PeerId): void {
    for (const listener of this.#ups) listener(peer);
  }

  notifyDown(peer: PeerId, down: PeerDown): void {
    for (const listener of this.#downs) listener(peer, down);
  }
}

function only<Listener>(listeners: Map<string, Listener>, channel: string, listener: Listener): Unsubscribe {
  if (listeners.has(channel)) throw new LatticeError('INTERNAL', `Channel ${channel} already has a listener.`);
  listeners.set(channel, listener);
  return () => {
    if (listeners.get(channel) === listener) listeners.delete(channel);
  };
}
