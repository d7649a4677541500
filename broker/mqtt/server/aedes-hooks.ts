import type { PublishPacket } from 'aedes';
import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import type { StoredSubscription } from '../../persistence/state/index.ts';
import { clientIdOf } from '../../session-migration/index.ts';
import type { AedesClient, AedesInside } from './aedes-types.ts';
import type { ConnectHandler } from './connect-handler.ts';
import type { Connections } from './connection.ts';
import type { IncomingPacket, Ingress } from './ingress.ts';
import type { MessageRouter } from './message-router.ts';
import { type Presence, startSender } from './presence.ts';
import type { Granted, Subscriptions } from './subscriptions.ts';
import type { ThrottledLog } from './throttled-log.ts';

export interface AedesHooks {
  aedes: AedesInside;
  connections: Connections;
  connectHandler: ConnectHandler;
  ingress: Ingress;
  presence: Presence;
  subscriptions: Subscriptions;
  messageRouter: MessageRouter;
  /** Resolves when the other brokers send what the clients of this one have subscribed to by now, or after a while. */
  interestSettled: () => Promise<unknown>;
  log: Logger;
  throttled: ThrottledLog;
}

type Done = (error?: Error | null) => void;

/** Puts the broker's own rights, routing and subscriptions in the place of those of Aedes (mqtt-server.ts). */
export function replaceRouting(hooks: AedesHooks): void {
  const { aedes, connections, connectHandler, ingress, subscriptions, messageRouter, interestSettled, throttled } =
    hooks;
  aedes.publish = (packet, ...rest) => {
    // A client's message was routed when it was taken; what remains is what Aedes itself tells of clients.
    const done = rest.at(-1);
    if (packet.topic.startsWith('$SYS/') && typeof rest[0] !== 'object') {
      messageRouter.routeVolatile(packet.topic, Buffer.from(withClientId(packet)));
    }
    if (typeof done === 'function') done(null);
  };
  // SUBACK waits, so that what is published anywhere after it arrives.
  aedes.subscribe = (_filter, _deliver, done) => void interestSettled().then(() => done());
  aedes.unsubscribe = (_filter, _deliver, done) => done?.();
  aedes.preConnect = (client, packet, done) => {
    connections.get(client).isIdMadeUp = packet.clientId === '';
    if (packet.protocolVersion === 5) {
      const { address } = connections.get(client);
      const error = new LatticeError('PROTOCOL_UNSUPPORTED', `${address} uses MQTT 5.`);
      throttled.warn({ code: error.code, address, clientId: packet.clientId }, error.message);
    }
    done(null, true);
  };
  aedes.authenticate = (client, username, password, done) => {
    const connection = connections.get(client);
    connectHandler.admit(connection, { username, password }).then(
      () => done(null, true),
      (error: unknown) => done(connectHandler.refuse(connection, error), false),
    );
  };
  aedes.authorizePublish = (client, packet, done) => {
    const aedesClient = client as unknown as AedesClient;
    const isWill = (packet as PublishPacket) === aedesClient.will;
    ingress.take(connections.get(aedesClient), packet as IncomingPacket, isWill, done as Done);
  };
  aedes.authorizeSubscribe = (client, subscription, done) => {
    const connection = connections.get(client);
    subscriptions.authorize(connection, subscription as StoredSubscription, done as Granted);
  };
}

/** The payload of a `$SYS` event of Aedes, with the client's own id in place of its session key. */
function withClientId({ topic, payload }: PublishPacket): string {
  const text = payload.toString();
  if (!topic.endsWith('subscribes')) return clientIdOf(text);
  const event = JSON.parse(text) as { clientId: string };
  return JSON.stringify({ ...event, clientId: clientIdOf(event.clientId) });
}

/** Follows clients as Aedes lets them in, serves them and loses them. */
export function listenToClients(hooks: AedesHooks): void {
  const { aedes, connections, presence, subscriptions, messageRouter, log } = hooks;
  aedes.on('client', (client) => presence.attach(client as unknown as AedesClient));
  aedes.on('connackSent', (packet, client) => {
    if (packet.returnCode === 0) startSender(connections.get(client));
  });
  aedes.on('clientDisconnect', (client) => presence.detach(client as unknown as AedesClient));
  aedes.on('subscribe', (granted, client) => {
    const { sender } = connections.get(client);
    for (const { topic, qos } of granted as StoredSubscription[]) {
      if (sender !== undefined && qos <= 2) messageRouter.sendRetained(sender, topic, qos);
    }
  });
  aedes.on('unsubscribe', (filters, client) => subscriptions.withdraw(connections.get(client), filters));
  const logError = (client: object, error: Error): void => {
    // One of ours was logged where it arose, and says more than this.
    if (error instanceof LatticeError) return;
    const connection = connections.of(client);
    const { id: clientId } = client as { id: string };
    const fields = { code: codeOf(error), clientId, address: connection?.address, error: messageOf(error) };
    log.info(fields, 'connection closed with an error');
  };
  aedes.on('clientError', logError);
  aedes.on('connectionError', logError);
  (aedes as unknown as NodeJS.EventEmitter).on('error', (error: unknown) => {
    log.error({ code: codeOf(error), error: messageOf(error) }, 'MQTT server error');
  });
}
