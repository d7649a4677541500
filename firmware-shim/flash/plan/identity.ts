import type { Wifi } from './wifi.ts';

/** The token of a fleet's cards. A dry run has none, and so no id and expiry. */
export interface Enrolment {
  fleet: string;
  gateways: string[];
  token: string;
  devicesMax: number;
  id?: string;
  expiresMs?: number;
}

export interface NodeIdentity {
  /** The device name and host name. On a fleet's card, only the host name until the Pi has its own. */
  node: string;
  site: string;
  /** The instance id. It is new for each flash, which makes the device run its first-boot setup. */
  instance: string;
  brokers: readonly string[];
  /** A reason is known why the device may reach none of the brokers. */
  isUnreachable?: boolean;
  /** Empty on a fleet's card, which has `enrolment` instead. */
  password: string;
  enrolment?: Enrolment | undefined;
  /** Trusted release signing keys; without any, updates are off. */
  releaseKeys: readonly string[];
  /** PEM of the brokers' private CA. */
  ca: string | undefined;
  wifi: Wifi | undefined;
  /** The login account, accessible only by SSH key. Not created without keys. */
  user: string;
  sshKeys: readonly string[];
}

/** Valid both as a device name in topics and as a host name (RFC 1123). */
export function isNodeName(text: string): boolean {
  return /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(text);
}
