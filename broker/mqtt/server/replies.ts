import { generate } from 'mqtt-packet';
import { type ErrorCode, LatticeError } from '../../../core/base/errors/index.ts';
import type { BrokerLimits } from '../../config/config.ts';
import { clientIdOf } from '../../persistence/state/index.ts';
import { encodeReply, REASON, type Reply } from '../validation/index.ts';
import type { Connection } from './connection.ts';

const CONNACK = 0x20;
const REASON_OF_ERROR: Partial<Record<ErrorCode, number>> = {
  AUTH_THROTTLED: REASON.connectionRateExceeded,
  BROKER_CUT_OFF: REASON.useAnotherServer,
  BROKER_DRAINING: REASON.useAnotherServer,
  DISK_FULL: REASON.quotaExceeded,
  LOG_FULL: REASON.quotaExceeded,
  CONNECTIONS_EXHAUSTED: REASON.quotaExceeded,
  SESSIONS_EXHAUSTED: REASON.quotaExceeded,
  PACKET_TOO_LARGE: REASON.quotaExceeded,
  TOPIC_FORBIDDEN: REASON.notAuthorized,
  TOPIC_INVALID: REASON.topicNameInvalid,
};

export function reasonCodeOf(error: unknown, fallback: number = REASON.unspecifiedError): number {
  return (error instanceof LatticeError ? REASON_OF_ERROR[error.code] : undefined) ?? fallback;
}

export function reply({ mqtt5, stream }: Connection, packet: Reply, reason?: string): void {
  if (stream.destroyed) return;
  const wanted = mqtt5?.requestProblemInformation === false ? undefined : reason;
  stream.write(mqtt5 === undefined ? generate(packet) : encodeReply(packet, wanted, mqtt5.maximumPacketSize));
}

/** Closes a connection, with a DISCONNECT for MQTT 5. */
export function disconnect(
  { client, stream, mqtt5 }: Connection,
  reasonCode: number,
  reason?: string,
  serverReference?: string,
): void {
  if (mqtt5 !== undefined && stream.isAccepted) {
    const properties = serverReference ? { serverReference } : {};
    stream.closeWith(encodeReply({ cmd: 'disconnect', reasonCode, properties }, reason, mqtt5.maximumPacketSize));
  }
  client.close();
}

/** Disconnects a client for an error. Only the error code is sent, because a disk error's message reveals server paths. */
export function disconnectFor(connection: Connection, error: unknown): void {
  disconnect(connection, reasonCodeOf(error), error instanceof LatticeError ? error.code : undefined);
}

/** `code` is an MQTT 3 return code or an MQTT 5 reason code. */
export function connackOf(
  connection: Connection,
  code: number,
  limits: BrokerLimits,
  serverReference: () => string,
): Buffer {
  const { client, mqtt5, refusal, expiryS = 0 } = connection;
  const sessionPresent = code === 0 && connection.isResumed;
  if (mqtt5 === undefined) return Buffer.from([CONNACK, 2, Number(sessionPresent), code]);
  const packet = { cmd: 'connack', sessionPresent } as const;
  if (code !== 0) {
    const reasonCode = reasonCodeOf(refusal, code);
    const reference = reasonCode === REASON.useAnotherServer ? serverReference() : '';
    const properties = reference === '' ? {} : { serverReference: reference };
    return encodeReply({ ...packet, reasonCode, properties }, refusal?.message, mqtt5.maximumPacketSize);
  }
  const properties = {
    receiveMaximum: Math.min(limits.receiveMaximum, limits.inflightInboundMax),
    // A bridge that knew the limit would drop larger messages unreported.
    ...(!connection.permissions?.isBridge && { maximumPacketSize: limits.packetBytesMax }),
    topicAliasMaximum: limits.topicAliasesMax,
    ...(connection.isIdGenerated && { assignedClientIdentifier: clientIdOf(client.id) }),
    ...(client._serverKeepAlive !== undefined && { serverKeepAlive: client._serverKeepAlive }),
    ...(expiryS !== (mqtt5.sessionExpiryInterval ?? 0) && { sessionExpiryInterval: expiryS }),
  };
  return encodeReply({ ...packet, reasonCode: code, properties }, undefined);
}
