import { z } from 'zod';
import { decryptSecret, encryptSecret, type SiteKeyRing } from '../../../core/auth/index.ts';
import type { Secret } from '../../../core/operations/secrets.ts';
import type { Declaration } from '../../collections/index.ts';

export type Owner = Pick<Secret, 'device' | 'profile'>;

const schema = z.object({ encrypted: z.string(), by: z.string(), atMs: z.number() });
export type StoredSecret = z.infer<typeof schema>;

/** An id is `DEVICE/NAME` or `@PROFILE/NAME`. No device's name has an `@`. */
export const SECRET_RECORDS: Declaration<StoredSecret> = {
  name: 'secret',
  prefix: 'lattice/secrets/v1/',
  head: 'lattice/secrets/head',
  schema,
  isKeyedByDevice: true,
  removed: () => undefined,
  reused: () => undefined,
};

export const idOf = ({ device, profile }: Owner, name = ''): string => `${device ?? `@${profile}`}/${name}`;

export function placeOf(id: string): Owner & { name: string } {
  const [owner = '', name = ''] = id.split('/');
  return owner.startsWith('@') ? { profile: owner.slice(1), name } : { device: owner, name };
}

export const encrypted = (value: string, keys: SiteKeyRing): string => encryptSecret('programs', value, keys);
/** Undefined if it was encrypted under a site key that this site does not have. */
export const decrypted = ({ encrypted }: StoredSecret, keys: SiteKeyRing): string | undefined =>
  decryptSecret('programs', encrypted, keys) as string | undefined;
