import { z } from 'zod';

const MIB = 1024 * 1024;

export const artifactsConfigSchema = z.strictObject({
  /** Gateways that hold each chunk; the same at every gateway of the site. */
  copies: z.int().min(1).max(7).default(2),
  /** Of the chunks on this gateway's disk; beyond it no more are taken. */
  bytesMax: z
    .int()
    .min(MIB)
    .default(2_048 * MIB),
  /** Where devices reach this gateway's HTTP. Left out: `http.host`, or each of the machine's addresses when that is a wildcard. */
  url: z.url({ protocol: /^https?$/ }).exactOptional(),
});
export type ArtifactsConfig = z.output<typeof artifactsConfigSchema>;
