import { asBuffer } from '../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { findProperty, PROPERTY } from '../../properties/index.ts';
import { checkProperties } from './properties.ts';
import { textFault, topicNameFault } from './text.ts';
import { malformed, type Violation } from './violation.ts';

const LEVEL_31 = 3;
const LEVEL_311 = 4;
const LEVEL_5 = 5;
/** Mosquitto's bridges set this bit in a 3.1 or 3.1.1 protocol level, to ask for No Local and Retain As Published. */
const BRIDGE_BIT = 0x80;
const MQTT5_PREFIX = Buffer.from('\0\x04MQTT\x05');

const FLAG_RESERVED = 0x01;
const FLAG_CLEAN = 0x02;
const FLAG_WILL = 0x04;
const FLAG_WILL_RETAIN = 0x20;
const FLAG_PASSWORD = 0x40;
const FLAG_USER_NAME = 0x80;

/** The non-secret fields of a valid CONNECT. */
export interface ConnectSummary {
  clientId: string;
  protocolLevel: number;
  /** The client's Maximum Packet Size. */
  packetBytesMax?: number;
  /** The will's property block. */
  willProperties?: Buffer;
}

export function isMqtt5Connect(body: Uint8Array): boolean {
  return MQTT5_PREFIX.equals(body.subarray(0, MQTT5_PREFIX.length));
}

/** Checks the body of a CONNECT packet, section 3.1. */
export function checkConnect(bytes: Uint8Array, start: number, end: number): Violation | ConnectSummary {
  let at = start;
  /** Reads a length-prefixed field: sets fieldStart and moves on; false when it overruns the packet. */
  let fieldStart = 0;
  const takeField = (): boolean => {
    if (at + 2 > end) return false;
    fieldStart = at + 2;
    at = fieldStart + (((bytes[fieldStart - 2] as number) << 8) | (bytes[fieldStart - 1] as number));
    return at <= end;
  };

  if (!takeField()) return overrun('protocol name');
  const name = latin1(bytes, fieldStart, Math.min(at, fieldStart + 8));
  if (name !== 'MQTT' && name !== 'MQIsdp') {
    return unsupported('The protocol name is neither MQTT nor MQIsdp [MQTT-3.1.2-1].');
  }
  if (at >= end) return overrun('protocol level');
  const level = bytes[at++] as number;
  const protocolLevel = level & ~BRIDGE_BIT;
  const isMqtt5 = name === 'MQTT' && level === LEVEL_5;
  if (!isMqtt5 && protocolLevel !== (name === 'MQTT' ? LEVEL_311 : LEVEL_31)) {
    return { ...unsupported(`Protocol level ${level} of ${name} [MQTT-3.1.2-2].`), connackCode: 1 };
  }

  if (at + 3 > end) return overrun('connect flags and keep alive');
  const flags = bytes[at] as number;
  at += 3;
  if ((flags & FLAG_RESERVED) !== 0) return malformed('MQTT-3.1.2-3', 'The reserved connect flag is set');
  const hasWill = (flags & FLAG_WILL) !== 0;
  const willQos = (flags >> 3) & 3;
  if (!hasWill && willQos !== 0) return malformed('MQTT-3.1.2-13', 'A will QoS without a will');
  if (!hasWill && (flags & FLAG_WILL_RETAIN) !== 0)
    return malformed('MQTT-3.1.2-15', 'A will retain flag without a will');
  if (willQos === 3) return malformed('MQTT-3.1.2-14', 'Will QoS 3');
  const hasUserName = (flags & FLAG_USER_NAME) !== 0;
  const hasPassword = (flags & FLAG_PASSWORD) !== 0;
  if (hasPassword && !hasUserName && !isMqtt5) return malformed('MQTT-3.1.2-22', 'A password without a user name');

  const summary: Omit<ConnectSummary, 'clientId'> = { protocolLevel };
  if (isMqtt5) {
    const next = checkProperties(bytes, at, end, 'CONNECT');
    if (typeof next !== 'number') return next;
    const limitAt = findProperty(bytes, at, PROPERTY.maximumPacketSize);
    if (limitAt >= 0) summary.packetBytesMax = asBuffer(bytes).readUInt32BE(limitAt);
    at = next;
  }

  if (!takeField()) return overrun('client id');
  const clientIdFault = textFault(bytes, fieldStart, at, 'client id');
  if (clientIdFault !== undefined) return clientIdFault;
  const clientId = Buffer.from(bytes.buffer, bytes.byteOffset + fieldStart, at - fieldStart).toString('utf8');
  // MQTT 3.1 forbids an empty client id; 3.1.1 allows one only with a clean session.
  const rejected = !isMqtt5 && clientId === '' && ((flags & FLAG_CLEAN) === 0 || protocolLevel === LEVEL_31);

  if (hasWill && isMqtt5) {
    const next = checkProperties(bytes, at, end, 'a will');
    if (typeof next !== 'number') return next;
    summary.willProperties = Buffer.from(bytes.subarray(at, next));
    at = next;
  }
  if (hasWill) {
    if (!takeField()) return overrun('will topic');
    const willFault = topicNameFault(bytes, fieldStart, at, 'will topic');
    if (willFault !== undefined) return willFault;
    if (!takeField()) return overrun('will message');
  }
  let username: string | undefined;
  if (hasUserName) {
    if (!takeField()) return overrun('user name');
    const userNameFault = textFault(bytes, fieldStart, at, 'user name');
    if (userNameFault !== undefined) return userNameFault;
    if (rejected) username = asBuffer(bytes).toString('utf8', fieldStart, at);
  }
  if (hasPassword && !takeField()) return overrun('password');
  if (at !== end) return malformed('MQTT-3.1.3-1', `${end - at} trailing bytes after the last field of CONNECT`);
  if (rejected) {
    return { ...malformed('MQTT-3.1.3-8', 'A persistent session requires a client id'), connackCode: 2, username };
  }
  return { clientId, ...summary };
}

function overrun(field: string): Violation {
  return malformed('MQTT-3.1.3-1', `The ${field} overruns the CONNECT packet`);
}

function unsupported(detail: string): Violation {
  return { error: new LatticeError('PROTOCOL_UNSUPPORTED', detail) };
}

function latin1(bytes: Uint8Array, start: number, end: number): string {
  return String.fromCharCode(...bytes.subarray(start, end));
}
