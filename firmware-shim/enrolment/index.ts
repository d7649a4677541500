import type { ShimConfig } from '../config.ts';
import type { OpenPart } from '../part.ts';

/** The configuration with the identity and login of a Pi from a fleet image, and the part that asks for the login until it has one. */
export async function withEnrolment(config: ShimConfig): Promise<{ config: ShimConfig; parts: OpenPart[] }> {
  return { config, parts: [] };
}
