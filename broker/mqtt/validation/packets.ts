import { findProperty, PROPERTY } from '../../properties/index.ts';
import { checkProperties } from './properties.ts';
import { topicFilterFault, topicNameFault } from './text.ts';
import { malformed, protocolError, type Violation } from './violation.ts';

/** The packet types that a client may send, MQTT 3.1.1 table 2.1. */
export const CONNECT = 1;
export const PUBLISH = 3;
const PUBACK = 4;
const PUBREC = 5;
export const PUBREL = 6;
const PUBCOMP = 7;
export const SUBSCRIBE = 8;
export const UNSUBSCRIBE = 10;
const PINGREQ = 12;
export const DISCONNECT = 14;

/** Required flags by packet type, table 2.2. */
const REQUIRED_FLAGS: Record<number, { flags: number; clause: string }> = {
  [CONNECT]: { flags: 0, clause: 'MQTT-2.2.2-2' },
  [PUBACK]: { flags: 0, clause: 'MQTT-2.2.2-2' },
  [PUBREC]: { flags: 0, clause: 'MQTT-2.2.2-2' },
  [PUBREL]: { flags: 2, clause: 'MQTT-3.6.1-1' },
  [PUBCOMP]: { flags: 0, clause: 'MQTT-2.2.2-2' },
  [SUBSCRIBE]: { flags: 2, clause: 'MQTT-3.8.1-1' },
  [UNSUBSCRIBE]: { flags: 2, clause: 'MQTT-3.10.1-1' },
  [PINGREQ]: { flags: 0, clause: 'MQTT-2.2.2-2' },
  [DISCONNECT]: { flags: 0, clause: 'MQTT-3.14.1-1' },
};

const PUBLISH_REASONS = [0x00, 0x10, 0x80, 0x83, 0x87, 0x90, 0x91, 0x97, 0x99];
/** The MQTT 5 reason codes that a client may send in each type. */
const REASON_CODES: Record<number, readonly number[]> = {
  [PUBACK]: PUBLISH_REASONS,
  [PUBREC]: PUBLISH_REASONS,
  [PUBREL]: [0x00, 0x92],
  [PUBCOMP]: [0x00, 0x92],
  [DISCONNECT]: [0x00, 0x04, 0x80, 0x81, 0x82, 0x83, 0x90, 0x93, 0x94, 0x95, 0x96, 0x97, 0x98, 0x99],
};
const SHARE_PREFIX = Buffer.from('$share/');
const OPTION_NO_LOCAL = 0x04;
const OPTIONS_RESERVED = 0xc0;

/** Checks a packet's type and flags, and that only the first packet is CONNECT. */
export function checkFirstByte(first: number, connected: boolean): Violation | undefined {
  const type = first >> 4;
  const flags = first & 0x0f;
  if (!connected && type !== CONNECT) {
    // The first letter of GET, HEAD or POST.
    const hint = 'GHP'.includes(String.fromCharCode(first)) ? '; HTTP needs a device of the kind http or influxdb' : '';
    return malformed('MQTT-3.1.0-1', `The first packet is not CONNECT${hint}`);
  }
  if (connected && type === CONNECT) return protocolError('MQTT-3.1.0-2', 'A second CONNECT');
  if (type === PUBLISH) {
    const qos = (flags >> 1) & 3;
    if (qos === 3) return malformed('MQTT-3.3.1-4', 'PUBLISH with QoS 3');
    if (qos === 0 && (flags & 8) !== 0) return malformed('MQTT-3.3.1-2', 'DUP on a PUBLISH of QoS 0');
    return undefined;
  }
  const required = REQUIRED_FLAGS[type];
  if (required === undefined) {
    return (type === 0 ? malformed : protocolError)(
      'MQTT-4.8.0-1, section 2.2.1',
      `A client may not send packet type ${type}`,
    );
  }
  if (flags !== required.flags) return malformed(required.clause, `Reserved flags ${flags} on packet type ${type}`);
  return undefined;
}

/** Checks the body of any packet but CONNECT. */
export function checkBody(
  first: number,
  bytes: Uint8Array,
  start: number,
  end: number,
  isMqtt5: boolean,
): Violation | undefined {
  const type = first >> 4;
  switch (type) {
    case PUBLISH:
      return checkPublish((first >> 1) & 3, bytes, start, end, isMqtt5);
    case PUBACK:
    case PUBREC:
    case PUBREL:
    case PUBCOMP:
      if (!isMqtt5 && end - start !== 2) return wrongLength('An acknowledgement', end - start, 2);
      return packetIdFault(bytes, start, end) ?? checkReason(type, bytes, start + 2, end);
    case SUBSCRIBE:
    case UNSUBSCRIBE: {
      const name = type === SUBSCRIBE ? 'SUBSCRIBE' : 'UNSUBSCRIBE';
      const at =
        packetIdFault(bytes, start, end) ?? (isMqtt5 ? checkProperties(bytes, start + 2, end, name) : start + 2);
      if (typeof at !== 'number') return at;
      return type === SUBSCRIBE ? checkSubscribe(bytes, at, end, isMqtt5) : checkUnsubscribe(bytes, at, end);
    }
    default:
      if (isMqtt5 && type === DISCONNECT) return checkReason(type, bytes, start, end);
      return start === end ? undefined : wrongLength('PINGREQ or DISCONNECT', end - start, 0);
  }
}

function checkPublish(
  qos: number,
  bytes: Uint8Array,
  start: number,
  end: number,
  isMqtt5: boolean,
): Violation | undefined {
  const topicEnd = fieldEnd(bytes, start, end);
  if (topicEnd === -1) return overrun('topic name', 'MQTT-3.3.2-1');
  const idFault = qos === 0 ? undefined : packetIdFault(bytes, topicEnd, end);
  if (isMqtt5 && idFault === undefined) {
    const propertiesAt = topicEnd + (qos === 0 ? 0 : 2);
    const payloadAt = checkProperties(bytes, propertiesAt, end, 'PUBLISH');
    if (typeof payloadAt !== 'number') return payloadAt;
    if (topicEnd === start + 2 && findProperty(bytes, propertiesAt, PROPERTY.topicAlias) >= 0) return undefined;
  }
  return topicNameFault(bytes, start + 2, topicEnd, 'topic name') ?? idFault;
}

/** The optional reason code and properties that end an MQTT 5 acknowledgement or DISCONNECT. */
function checkReason(type: number, bytes: Uint8Array, start: number, end: number): Violation | undefined {
  if (start === end) return undefined;
  const place = type === DISCONNECT ? 'DISCONNECT' : 'an acknowledgement';
  if (!REASON_CODES[type]?.includes(bytes[start] as number)) {
    return protocolError('MQTT 5, section 2.4', `A client may not send reason code ${bytes[start]} in ${place}`);
  }
  const at = start + 1 === end ? end : checkProperties(bytes, start + 1, end, place);
  if (typeof at !== 'number') return at;
  return at === end ? undefined : malformed('MQTT 5, section 2.1.4', `${end - at} trailing bytes in ${place}`);
}

function checkSubscribe(bytes: Uint8Array, start: number, end: number, isMqtt5: boolean): Violation | undefined {
  let at = start;
  if (at === end) return protocolError('MQTT-3.8.3-3', 'SUBSCRIBE without a topic filter');
  while (at < end) {
    const filterEnd = fieldEnd(bytes, at, end);
    if (filterEnd === -1) return overrun('topic filter', 'MQTT-3.8.3-1');
    const fault = topicFilterFault(bytes, at + 2, filterEnd);
    if (fault !== undefined) return fault;
    if (filterEnd === end) return overrun('requested QoS', 'MQTT-3.8.3-3');
    const invalid = optionsFault(bytes[filterEnd] as number, bytes.subarray(at + 2, filterEnd), isMqtt5);
    if (invalid !== undefined) return invalid;
    at = filterEnd + 1;
  }
  return undefined;
}

function optionsFault(options: number, filter: Uint8Array, isMqtt5: boolean): Violation | undefined {
  const section = 'MQTT 5, section 3.8.3.1';
  if (isMqtt5 && (options & OPTIONS_RESERVED) !== 0) return malformed(section, 'Reserved subscription options are set');
  // The standard itself numbers this clause with a dash instead of the first dot.
  if ((isMqtt5 ? options & 3 : options) > 2) return protocolError('MQTT-3-8.3-4', 'The requested QoS is not 0, 1 or 2');
  if (options >> 4 === 3) return protocolError(section, 'Retain Handling 3');
  if ((options & OPTION_NO_LOCAL) !== 0 && SHARE_PREFIX.equals(filter.subarray(0, SHARE_PREFIX.length))) {
    return protocolError(section, 'No Local on a shared subscription');
  }
  return undefined;
}

function checkUnsubscribe(bytes: Uint8Array, start: number, end: number): Violation | undefined {
  let at = start;
  if (at === end) return protocolError('MQTT-3.10.3-2', 'UNSUBSCRIBE without a topic filter');
  while (at < end) {
    const filterEnd = fieldEnd(bytes, at, end);
    if (filterEnd === -1) return overrun('topic filter', 'MQTT-3.10.3-1');
    const fault = topicFilterFault(bytes, at + 2, filterEnd);
    if (fault !== undefined) return fault;
    at = filterEnd;
  }
  return undefined;
}

/** Where a length-prefixed field ends, -1 when it overruns the packet. */
function fieldEnd(bytes: Uint8Array, start: number, end: number): number {
  if (start + 2 > end) return -1;
  const fieldEnd = start + 2 + (((bytes[start] as number) << 8) | (bytes[start + 1] as number));
  return fieldEnd <= end ? fieldEnd : -1;
}

function packetIdFault(bytes: Uint8Array, at: number, end: number): Violation | undefined {
  if (at + 2 > end) return overrun('packet identifier', 'MQTT-2.3.1-1');
  if (bytes[at] === 0 && bytes[at + 1] === 0) return malformed('MQTT-2.3.1-1', 'Packet identifier 0');
  return undefined;
}

function overrun(field: string, clause: string): Violation {
  return malformed(clause, `The ${field} overruns the packet`);
}

function wrongLength(what: string, bodyBytes: number, expected: number): Violation {
  return malformed('MQTT-4.8.0-1, section 2.2.3', `${what} with a body of ${bodyBytes} bytes, not ${expected}`);
}
