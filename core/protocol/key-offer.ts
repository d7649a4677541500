import { z } from 'zod';

/** After a rotation of the site key, a broker answers a device's subscription to it on that connection alone. */
export const KEY_OFFER_TOPIC = '$SYS/lattice/key';

const publicKey = z.string().regex(/^[0-9a-f]{64}$/);

export const keyOfferSchema = z.object({
  /** Only for a device that logged in with a password of a previous key. */
  password: z.string().min(1).max(256).optional(),
  /** The public key that signs releases now. */
  releaseKey: publicKey,
  /** By each previous release key, its signature of releaseKeyStatement. The connection may have no TLS. */
  endorsements: z.record(publicKey, z.string()),
});
export type KeyOffer = z.infer<typeof keyOfferSchema>;

export function releaseKeyStatement(releaseKey: string): string {
  return `lattice release key successor\n${releaseKey}`;
}
