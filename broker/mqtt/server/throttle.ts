import type { Clock } from '../../../core/time/index.ts';
import type { FairIntake } from '../../feed/index.ts';
import { clientIdOf } from '../../session-migration/index.ts';
import type { Connection } from './connection.ts';

const PINGRESP = Uint8Array.of(0xd0, 0);
/** Of Aedes's timeout: half the keep-alive. */
const SILENCE_PART = 1 / 3;

/** Reads a connection only within its share of the intake. */
export function throttle(connection: Connection, intake: FairIntake): void {
  const { client, stream } = connection;
  const share = intake.open({
    describe: () => ({ account: connection.identity?.username ?? '', clientId: clientIdOf(client.id) }),
    resume: () => stream.unthrottle(),
    keepAlive: keeperOf(connection, intake.clock),
  });
  connection.share = share;
  // A gateway's fetches, which drain the backlog, arrive on its connection.
  stream.allowedBytes = () =>
    connection.identity?.role === 'gateway' ? Number.POSITIVE_INFINITY : share.allowedBytes();
  stream.once('close', () => intake.close(share));
}

/**
 * A throttled client's PINGREQ waits behind its own messages, so either end could time out. This suspends the broker's timeout, and
 * sends a PINGRESP ahead of the request to a client that gets no other packets, such as a QoS 0 publisher.
 */
function keeperOf({ client, stream: { outbox } }: Connection, clock: Clock): () => void {
  let sentBytes = -1;
  let sinceMs = 0;
  return () => {
    if (client._keepaliveTimer === null) return;
    client._keepaliveTimer.refresh();
    const nowMs = clock.monotonicMs();
    if (outbox.sentBytes === sentBytes && !outbox.isBlocked) {
      if (nowMs - sinceMs < client._keepaliveInterval * SILENCE_PART) return;
      outbox.write(PINGRESP);
    }
    sentBytes = outbox.sentBytes;
    sinceMs = nowMs;
  };
}
