import { z } from 'zod';
import { issuerSchema } from '../../../core/auth/index.ts';
import { HUB_KEYS, hubMemberSchema } from '../../../core/operations/hub.ts';
import type { Declaration } from '../../collections/index.ts';

const schema = hubMemberSchema.extend({
  ...issuerSchema.shape,
  publicKey: z.string().optional(),
  replaces: z.string().optional(),
});

export const MEMBERS = { name: 'connected site', prefix: HUB_KEYS.members, schema } satisfies Declaration;
