import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { secretNameSchema } from '../device/definition/definition.ts';
import { isMeshName } from '../protocol/index.ts';

const VALUE_BYTES_MAX = 8_192;

const owner = z.string().refine(isMeshName, 'must be a name, without wildcards').optional();
const place = { device: owner, profile: owner, name: secretNameSchema };
const hasOneOwner = z.refine<{ device?: string | undefined; profile?: string | undefined }>(
  ({ device, profile }) => (device === undefined) !== (profile === undefined),
  'Give either a device or a profile.',
);
const value = z
  .string()
  .min(1, 'must not be empty')
  .refine(
    (text) => new TextEncoder().encode(text).length <= VALUE_BYTES_MAX,
    `must be at most ${VALUE_BYTES_MAX} bytes`,
  );

export const secretSchema = z.strictObject({ ...place, value }).check(hasOneOwner);
export type Secret = z.output<typeof secretSchema>;

const listedSchema = z
  .object({ ...place, by: z.string(), atMs: z.number(), warning: z.string().optional() })
  .meta({ id: 'Secret' });
export type ListedSecret = z.output<typeof listedSchema>;

export const SECRETS = {
  list: operation('GET /secrets', "List the programs' secrets, without their values.", {
    access: 'operator',
    query: z.strictObject({ device: owner.describe('Only those that this device gets, also from its profiles.') }),
    response: z.array(listedSchema),
  }),
  set: operation('POST /secrets', 'Set a secret of a device or a profile. It cannot be read back.', {
    audit: 'secret.set',
    isSelfAudited: true,
    isIdempotent: true,
    body: secretSchema,
    response: listedSchema,
  }),
  remove: operation('POST /secrets/remove', 'Remove a secret.', {
    audit: 'secret.remove',
    isSelfAudited: true,
    body: z.strictObject(place).check(hasOneOwner),
  }),
};
