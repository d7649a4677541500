import type { Clock } from '../../../core/base/time/index.ts';
import type { FairIntake } from '../../feed/index.ts';
import { clientIdOf } from '../../persistence/state/index.ts';
import type { Connection } from './connection.ts';

const PINGRESP = Uint8Array.of(0xd0, 0);
/** A paused client gets a PINGRESP after this fraction of the keep-alive timeout without output (half its keep-alive interval). */
const SILENCE_PART = 1 / 3;

/** Applies backpressure: reads a connection only within its fair share of gateway capacity. The caller closes `connection.share`. */
export function throttle(connection: Connection, intake: FairIntake): void {
  const share = intake.open(new ThrottledConnection(connection, intake.clock));
  connection.share = share;
  // Never throttle a gateway: its fetches drain the backlog.
  connection.stream.allowedBytes = () =>
    connection.identity?.role === 'gateway' ? Number.POSITIVE_INFINITY : share.allowedBytes();
}

class ThrottledConnection {
  readonly #connection: Connection;
  readonly #clock: Clock;
  #sentBytes = -1;
  #sinceMs = 0;

  constructor(connection: Connection, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
  }

  describe(): { account: string; clientId: string } {
    return { account: this.#connection.identity?.username ?? '', clientId: clientIdOf(this.#connection.client.id) };
  }

  resume(): void {
    this.#connection.stream.unthrottle();
  }

  /**
   * A throttled client's PINGREQ waits behind its own messages, so either end could time out. This suspends the broker's timeout, and
   * sends a PINGRESP ahead of the request to a client that gets no other packets, such as a QoS 0 publisher.
   */
  keepAlive(): void {
    const { client, stream } = this.#connection;
    if (client._keepaliveTimer === null) return;
    client._keepaliveTimer.refresh();
    const nowMs = this.#clock.monotonicMs();
    if (stream.outbox.sentBytes === this.#sentBytes && !stream.outbox.isBlocked) {
      if (nowMs - this.#sinceMs < client._keepaliveInterval * SILENCE_PART) return;
      stream.outbox.write(PINGRESP);
    }
    this.#sentBytes = stream.outbox.sentBytes;
    this.#sinceMs = nowMs;
  }
}
