import { z } from 'zod';

/** After a site key rotation, a broker sends each device that subscribes to this topic its own offer. */
export const KEY_OFFER_TOPIC = '$SYS/lattice/key';

const publicKey = z.string().regex(/^[0-9a-f]{64}$/);

export const keyOfferSchema = z.object({
  /** The device's new password; sent only if it logged in with one derived from a previous site key. */
  password: z.string().min(1).max(256).optional(),
  /** The public key that signs releases now. */
  releaseKey: publicKey,
  /** Signatures of the new release key (see releaseKeyStatement) by each previous one. They authenticate it even without TLS. */
  endorsements: z.record(publicKey, z.string()),
});
export type KeyOffer = z.infer<typeof keyOfferSchema>;

export function releaseKeyStatement(releaseKey: string): string {
  return `lattice release key successor\n${releaseKey}`;
}
