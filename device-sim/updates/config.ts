import { z } from 'zod';
import { artifactNameSchema, artifactVersionSchema, hashSchema } from '../../core/device/artifacts/index.ts';

const faultSchema = z.strictObject({
  version: artifactVersionSchema.describe('Version of the faulty release.'),
  kind: z.enum(['crash', 'silent']).describe('`crash` exits at startup; `silent` gets no reading acknowledged.'),
  share: z.number().min(0).max(1).default(1).describe('Fraction of the devices affected.'),
});

export const updatesSchema = z.strictObject({
  program: artifactNameSchema.default('shim').describe('Artifact name of the releases.'),
  keys: z.array(hashSchema).max(16).default([]).describe("Trusted public signing keys besides the site's."),
  stayMs: z.int().min(100).default(2_000).describe('Healthy time to confirm a release.'),
  withinMs: z.int().min(500).default(20_000).describe('Time until an unconfirmed release is rolled back.'),
  faults: z.array(faultSchema).max(100).default([]).describe('Releases that fail on some devices.'),
});
export type UpdatesConfig = z.output<typeof updatesSchema>;
