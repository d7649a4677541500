import { z } from 'zod';
import { asBuffer, decodeJson } from '../base/bytes/index.ts';

/*
 * The claim section, by which the hub detects a node that was restored from a backup or cloned. Each response has a new position, an
 * ever-increasing number that the node saves and presents with its next request. A backup or a clone therefore presents an outdated one.
 * See docs/design/hub.md.
 *
 *     body   a claim as JSON; once the hub has accepted it, only the process's random id (`run`, 6 bytes) and the position (6)
 *     ack    flags (1), the next position (6) and, in response to a JSON claim, the site's identity as JSON
 */

export const GAPS_MAX = 64;
export const RUN_BYTES = 6;
const POSITION_BYTES = 6;
const FLAG = { isBehind: 1, isContested: 2 };

/**
 * A position is an ever-increasing number that the hub issues with each response, and that the node sends back in its next request. It is
 * the hub's time in milliseconds, raised where necessary to exceed every earlier position.
 */
const position = z.int().min(0).max(9e12);
const id = z.string().regex(/^[\w.-]{1,64}$/);
const identitySchema = z.object({
  installation: id,
  /** The ranges of positions that this site has lost by restoring backups. */
  gaps: z.array(z.tuple([position, position])).max(GAPS_MAX),
});
export type Identity = z.infer<typeof identitySchema>;

const claimSchema = identitySchema.extend({
  /** Backups of a site with an external store hold no readings, so after a restore the site may lack readings of any age. */
  hasExternalStore: z.boolean(),
  /** A random id of the sending process. */
  run: id,
  position,
  /** The highest position of any node of the site, as far as this one knows. */
  sitePosition: position,
  /** A hash of the machine and the data folder. */
  place: id,
  /**
   * A hash of the boot id, host name, container and data folder. Two processes with the same value cannot run at once, since each
   * needs that folder's lock.
   */
  lock: id,
  intervalMs: z.number().positive(),
});
export type Claim = z.infer<typeof claimSchema>;
export type Renewal = Pick<Claim, 'run' | 'position'>;

export interface Admission {
  position: number;
  /** The hub has lost its record of earlier requests, and so perhaps their readings. */
  isBehind: boolean;
  /** Another process claims to be this site. The node proves that it still runs by sending the new position back at once. */
  isContested: boolean;
  identity?: Identity | undefined;
}

function bytesOf(value: number): Buffer {
  const bytes = Buffer.alloc(POSITION_BYTES);
  bytes.writeUIntBE(value, 0, POSITION_BYTES);
  return bytes;
}

export function encodeClaim(claim: Claim | Renewal): Uint8Array {
  if ('installation' in claim) return Buffer.from(JSON.stringify(claim));
  return Buffer.concat([Buffer.from(claim.run, 'hex'), bytesOf(claim.position)]);
}

/** Throws if it is malformed. */
export function decodeClaim(body: Uint8Array): Claim | Renewal {
  if (body.length !== RUN_BYTES + POSITION_BYTES) return claimSchema.parse(decodeJson(body));
  const bytes = asBuffer(body);
  return {
    run: bytes.toString('hex', 0, RUN_BYTES),
    position: position.parse(bytes.readUIntBE(RUN_BYTES, POSITION_BYTES)),
  };
}

export function encodeAdmission(admission: Admission): Uint8Array {
  const flags = (admission.isBehind ? FLAG.isBehind : 0) | (admission.isContested ? FLAG.isContested : 0);
  return Buffer.concat([
    Buffer.of(flags),
    bytesOf(admission.position),
    Buffer.from(JSON.stringify(admission.identity) ?? ''),
  ]);
}

/** Throws if it is malformed. */
export function decodeAdmission(ack: Uint8Array): Admission {
  const [bytes, rest] = [asBuffer(ack), ack.subarray(1 + POSITION_BYTES)];
  return {
    position: position.parse(bytes.readUIntBE(1, POSITION_BYTES)),
    isBehind: (bytes.readUInt8() & FLAG.isBehind) > 0,
    isContested: (bytes.readUInt8() & FLAG.isContested) > 0,
    identity: rest.length > 0 ? identitySchema.parse(decodeJson(rest)) : undefined,
  };
}
