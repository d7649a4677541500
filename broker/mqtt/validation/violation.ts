import { LatticeError } from '../../../core/base/errors/index.ts';
import { REASON } from './reasons.ts';

/** Why a client is disconnected, with the CONNACK return code to send first, if any. */
export interface Violation {
  error: LatticeError;
  connackCode?: 1 | 2;
  /** For MQTT 5 clients. Default: Malformed Packet. */
  reasonCode?: number;
  /** Set for a CONNECT refused for its client id. */
  username?: string | undefined;
}

/** PACKET_MALFORMED; `clause` is the number of the normative statement in MQTT 3.1.1, or the section where it has none. */
export function malformed(clause: string, detail: string): Violation {
  return { error: new LatticeError('PACKET_MALFORMED', `${detail} [${clause}].`) };
}

/** A packet that can be parsed but is not allowed (MQTT 5, section 4.13). */
export function protocolError(clause: string, detail: string, reasonCode: number = REASON.protocolError): Violation {
  return { ...malformed(clause, detail), reasonCode };
}

export function tooLarge(packetBytes: number, limit: string, bytesMax: number): Violation {
  const detail = `The packet is ${packetBytes} bytes long; the limit is ${bytesMax} (limits.${limit}).`;
  return { error: new LatticeError('PACKET_TOO_LARGE', detail), reasonCode: REASON.packetTooLarge };
}
