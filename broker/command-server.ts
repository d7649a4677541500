import { generate, type IConnectPacket, type Packet, parser } from 'mqtt-packet';
import type { Logger } from 'pino';
import { Authenticator, type Identity } from '../core/auth/index.ts';
import { codeOf } from '../core/base/errors/index.ts';
import type { Clock } from '../core/base/time/index.ts';
import type { BrokerConnectorOptions } from '../core/net/mqtt/index.ts';
import { filterMatches } from '../core/protocol/index.ts';
import { followAccounts } from '../core/site/accounts/index.ts';
import type { BrokerConfig } from './config/config.ts';
import { Counters } from './counters.ts';
import { ClientAuthenticator, type ClientCertificate, Permissions } from './mqtt/auth/index.ts';
import { openListeners } from './mqtt/server/index.ts';
import type { StrictStream } from './mqtt/validation/index.ts';

/** The maximum lifetime of a connection, so that its client can try another node, and dead connections do not pile up. */
const CONNECTION_MS = { alone: 600_000, withPeers: 10_000 };
const FILTERS_MAX = 256;
const BAD_LOGIN = { returnCode: 4, reasonCode: 0x86 };
const UNAVAILABLE = { returnCode: 3, reasonCode: 0x88 };

interface Command {
  topic: string;
  payload: string;
  /** Whether the command is sent only once, and not repeated when a client subscribes again. */
  isOnce?: boolean;
}

export interface CommandServerOptions {
  config: BrokerConfig;
  clock: Clock;
  log: Logger;
  /** The other nodes' brokers. Accounts are read from them, since an account may have been revoked after this node's disk failed. */
  peers: BrokerConnectorOptions;
  /** The commands for a client that subscribes now. */
  current: () => Command[];
}

/**
 * Starts a minimal MQTT server in place of a broker that cannot open its journal, so that devices such as relays can still be set to a safe
 * state. It only sends commands, at QoS 0, to the accounts that may read them. It stores no sessions, so clients must resubscribe.
 */
export async function startCommandServer(
  options: CommandServerOptions,
): Promise<{ send(command: Command): void; stop(): Promise<void> }> {
  const { config, clock, current, peers } = options;
  const authenticator = new Authenticator({ ...config, clock });
  const policy = { ...config, directory: authenticator.directory };
  const accounts = followAccounts({ ...policy, tls: peers.tls, brokers: peers.brokers, clock });
  const recipients = new WeakMap<Command, Set<string>>();
  const logins = new ClientAuthenticator(authenticator, config.allowAnonymous);
  const clients = new Set<(command: Command) => void>();

  const serve = (stream: StrictStream, address: string, certificate: ClientCertificate | undefined) => {
    const connection = { identity: undefined as Identity | undefined, socket: undefined };
    let login: IConnectPacket;
    let filters: string[] = [];
    let permissions: Permissions | undefined;
    const write = (packet: Packet): void => {
      if (stream.writableNeedDrain) stream.destroy();
      if (!stream.destroyed) stream.write(generate(packet, login));
    };
    const send = (command: Command): void => {
      const { topic, payload } = command;
      const filter = filters.find((each) => filterMatches(each, topic));
      const recipient = `${address} ${login.username}\0${filter}`;
      if (filter === undefined || !permissions?.mayRead(topic) || recipients.get(command)?.has(recipient)) return;
      if (command.isOnce) recipients.set(command, (recipients.get(command) ?? new Set<string>()).add(recipient));
      write({ cmd: 'publish', topic, payload, qos: 0, retain: false, dup: false });
    };
    const admit = async ({ username, password, clientId }: IConnectPacket): Promise<void> => {
      let refusal = UNAVAILABLE;
      connection.identity = await logins.identify({ address, certificate, username, password }).catch((error) => {
        // A throttled login is refused as "unavailable", because many clients stop retrying after "bad password".
        if (codeOf(error) !== 'AUTH_THROTTLED') refusal = BAD_LOGIN;
        return undefined;
      });
      permissions = connection.identity && new Permissions(policy, connection.identity, clientId);
      const connack = { cmd: 'connack', sessionPresent: false } as const;
      if (!current().some(({ topic }) => permissions?.mayRead(topic)))
        return stream.closeWith(generate({ ...connack, ...refusal }, login));
      write({ ...connack, returnCode: 0, reasonCode: 0 });
      if (!stream.destroyed) clients.add(send);
    };
    const close = (): void => void stream.destroy();
    const packets = parser().on('error', close);
    packets.on('packet', (packet) => {
      if (packet.cmd === 'connect') {
        login = packet;
        admit(packet).catch(close);
      } else if (packet.cmd === 'subscribe') {
        filters = [...filters, ...packet.subscriptions.map(({ topic }) => topic)].slice(-FILTERS_MAX);
        write({ cmd: 'suback', messageId: packet.messageId as number, granted: packet.subscriptions.map(() => 0) });
        current().forEach(send);
      } else if (packet.cmd === 'pingreq') write({ cmd: 'pingresp' });
    });
    const timer = clock.setTimer(config.links.peers.length > 0 ? CONNECTION_MS.withPeers : CONNECTION_MS.alone, close);
    stream
      .on('data', (chunk: Buffer) => packets.parse(chunk))
      .on('error', close)
      .on('end', close);
    stream.on('close', () => {
      timer.cancel();
      clients.delete(send);
    });
    return connection;
  };

  const observer = { loginRefused() {}, publishRefused() {} };
  const listeners = await openListeners({
    ...options,
    serve,
    observer,
    counters: new Counters(1, clock),
    onRefused() {},
  });
  if (peers.brokers.length > 0) accounts.start();
  return {
    send(command) {
      for (const send of clients) send(command);
    },
    async stop() {
      await listeners.close();
      await accounts.stop();
    },
  };
}
