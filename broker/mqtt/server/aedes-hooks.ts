import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { clientIdOf } from '../../persistence/state/index.ts';
import { REASON } from '../validation/index.ts';
import type { AedesClient, AedesInternals, PassingPublish } from './aedes-types.ts';
import type { Connections } from './connection.ts';
import type { Ingress } from './ingress.ts';
import type { MessageRouter } from './message-router.ts';
import type { DueWill, OfflineSessions } from './offline-sessions.ts';
import type { Presence } from './presence.ts';
import { disconnect, disconnectFor } from './replies.ts';
import type { Subscriptions } from './subscriptions.ts';
import type { ThrottledLog } from './throttled-log.ts';

export interface AedesHooks {
  aedes: AedesInternals;
  connections: Connections;
  ingress: Ingress;
  presence: Presence;
  subscriptions: Subscriptions;
  messageRouter: MessageRouter;
  offline: OfflineSessions;
  log: Logger;
  throttled: ThrottledLog;
}

/** Replaces Aedes's authorization, routing and subscriptions with the broker's own; see mqtt-server.ts. */
export function replaceRouting(hooks: AedesHooks): void {
  const { aedes, connections, ingress, messageRouter, offline, throttled } = hooks;
  aedes.publish = (packet, ...rest) => {
    // Ingress has already routed client messages; only Aedes's own `$SYS` client events remain.
    const done = rest.at(-1);
    if (packet.topic.startsWith('$SYS/') && typeof rest[0] !== 'object') {
      messageRouter.routeEvent(packet.topic, () => clientIdOf(packet.payload.toString()));
    }
    if (typeof done === 'function') done(null);
  };
  aedes.scheduleSessionExpiry = () => {};
  aedes.authorizePublish = (client, packet, done) => {
    const connection = connections.get(client as object);
    const incoming = packet as unknown as PassingPublish;
    if (incoming.forwarded !== undefined) incoming.properties = incoming.forwarded;
    ingress.take(connection, incoming, (error) => {
      // A command-only client's messages are not stored. Skip `done`, which would acknowledge this one, and let Aedes read on.
      if (connection.isCommandOnly) connection.client._nextBatch();
      // Disconnect the client here on errors: Aedes would report any as Not Authorized, and the client would not retry.
      else if (error === undefined) done(null);
      else if (codeOf(error) === 'RECEIVE_MAXIMUM_EXCEEDED') {
        throttled.warn(
          { code: codeOf(error), clientId: connection.client.id, address: connection.address },
          error.message,
        );
        disconnect(connection, REASON.receiveMaximumExceeded, error.message);
      } else disconnectFor(connection, error);
    });
  };
  aedes.publishWill = (client, will) => {
    const connection = connections.get(client);
    const due: DueWill = {
      clientId: client.id,
      connection: connection.number,
      topic: connection.permissions?.topicFor(will.topic) ?? will.topic,
      claimMs: connection.claimMs,
      publish: (stampMs) => void ingress.takeWill(connection, will, stampMs),
    };
    const publish = (): void => void (offline.heldWills?.hold(due) || due.publish());
    const delayS = connection.expiryS ? will.delayS : 0;
    if (!offline.delayWill({ ...due, delayS }, publish)) publish();
  };
}

export function listenToClients(hooks: AedesHooks): void {
  const { aedes, connections, presence, subscriptions, log } = hooks;
  aedes.on('client', (client) => presence.attach(client as unknown as AedesClient));
  aedes.on('clientDisconnect', (client) => {
    const connection = connections.get(client);
    const filters =
      connection.sender?.isPersistent === false ? [...connection.sender.session.subscriptions.keys()] : [];
    presence.detach(connection.client);
    subscriptions.announce(connection, 'unsubscribes', filters);
  });
  const logError = (client: object, error: Error): void => {
    // A LatticeError was already logged at its source, in more detail.
    if (error instanceof LatticeError) return;
    const connection = connections.of(client);
    const { id: clientId } = client as { id: string };
    // Socket errors and keep-alive timeouts are not broker errors.
    const code = 'syscall' in error || error.message === 'keep alive timeout' ? 'UNREACHABLE' : codeOf(error);
    const fields = { code, clientId, address: connection?.address, error: messageOf(error) };
    log.info(fields, 'connection closed with an error');
  };
  aedes.on('clientError', logError);
  aedes.on('connectionError', logError);
  (aedes as unknown as NodeJS.EventEmitter).on('error', (error: unknown) => {
    log.error({ code: codeOf(error), error: messageOf(error) }, 'MQTT server error');
  });
}
