import { z } from 'zod';
import { LatticeError } from '../base/errors/index.ts';
import { isProbe } from '../protocol/index.ts';
import type { Scope } from './scope.ts';

/**
 * A `device` publishes and subscribes below its own name; a `gateway` serves shards and writes the store; a `console` reads
 * everything; an `operator` may do everything; a `reader` only reads; a `client` has only MQTT, on the topics granted to it; a
 * `store` login reads and writes stores, and follows account changes. `staff` read, switch, and acknowledge and silence alerts.
 */
export const ROLES = ['operator', 'reader', 'device', 'gateway', 'console', 'client', 'store', 'staff'] as const;
export type Role = (typeof ROLES)[number];

export interface Identity {
  username: string;
  role: Role;
  /** Absent for an account that sees all devices. */
  scope?: Scope | undefined;
  /** Set for a reader or staff account that is confined to these names; see prefixes.ts. */
  prefixes?: readonly string[] | undefined;
  /** The issue number (creation time) in a device's password, if it has one; see issued-passwords.ts. */
  issue?: number;
  /** Set if a device's password derives from a replaced site key. */
  previousKeyId?: string;
}

/** Whether a user's role lets them change the site, as staff do when they switch a device. */
export const mayChangeSite = ({ role }: { role?: unknown }): boolean => role === 'operator' || role === 'staff';

/** Whether the name is reserved for the mesh's own processes and commands. */
export function isProcessName(name: string): boolean {
  return /^(console|store|lattice-admin|(broker|gateway|store)-\d+)$/.test(name);
}

export function isReservedName(name: string): boolean {
  return isProcessName(name) || isProbe(name);
}

/** Throws USAGE. */
export function assertUnreserved(name: string): void {
  if (isReservedName(name))
    throw new LatticeError('USAGE', `The name ${name} is reserved for the mesh's own processes.`);
}

/** A person's account in a configuration file. Machines have none: their passwords are derived from the site key. */
export const accountSchema = z.object({
  username: z.string().min(1).max(64).describe('Login name.'),
  passwordHash: z.string().startsWith('scrypt$').describe('scrypt hash of the password.'),
  role: z
    .enum(['operator', 'reader', 'client'])
    .describe('An operator may make changes; a reader is read-only; a client has only the MQTT topics granted to it.'),
  updatedMs: z.int().optional().describe('When the password was set; a later `lattice user` change overrides it.'),
});
export type ConfiguredAccount = z.infer<typeof accountSchema>;

export interface Account extends Omit<ConfiguredAccount, 'role'>, Pick<Identity, 'scope' | 'prefixes'> {
  role: ConfiguredAccount['role'] | 'staff';
}
