import { z } from 'zod';
import { isSignedBy, type SigningKey } from '../../auth/index.ts';
import { seal } from '../../base/encryption/index.ts';
import type { ChangeTarget } from './schemas.ts';

/*
 * A change of a Pi's sensors and inputs, as it travels in the shadow. It is signed like a release, since it can run code, and
 * encrypted to the Pi, since a command may hold a secret.
 */

/** Domain separation: a signature over anything else is not valid for a change. */
const CONTEXT = 'lattice setup\n';

type Device = Pick<ChangeTarget, 'site' | 'device'>;

/** A function, so that a shim that gets no change builds no schema. */
export const signedChangeSchema = () =>
  z.strictObject({
    version: z.int().min(1),
    to: z.string(),
    from: z.string(),
    data: z.string(),
    signature: z.string(),
  });
export type SignedChange = z.infer<ReturnType<typeof signedChangeSchema>>;

/** Undefined unless the setting is a list of changes. Does not check their signatures. */
export const signedChangesIn = (setting: unknown): SignedChange[] | undefined =>
  z.array(signedChangeSchema()).safeParse(setting).data;

const textOf = ({ version, to, from, data }: Omit<SignedChange, 'signature'>, { site, device }: Device): string =>
  CONTEXT + JSON.stringify([site, device, to, version, from, data]);

export function sealChange(change: object, target: ChangeTarget, key: SigningKey): SignedChange {
  const sealed = { version: target.version, to: target.to, ...seal(change, target.to) };
  return { ...sealed, signature: key.sign(textOf(sealed, target)) };
}

export function isSignedFor(change: SignedChange, device: Device, keys: readonly string[]): boolean {
  return keys.some((key) => isSignedBy(key, textOf(change, device), change.signature));
}
