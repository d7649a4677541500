import { z } from 'zod';

const MIB = 1024 * 1024;

export const artifactsConfigSchema = z.strictObject({
  copies: z.int().min(1).max(7).default(2).describe('Replicas per chunk; the same on all gateways.'),
  bytesMax: z
    .int()
    .min(MIB)
    .default(2_048 * MIB)
    .describe('Disk limit for chunks; more are rejected.'),
  url: z
    .url({ protocol: /^https?$/ })
    .exactOptional()
    .describe('Base URL from which devices download. Default: `http.host`, or each local address for a wildcard.'),
});
export type ArtifactsConfig = z.output<typeof artifactsConfigSchema>;
