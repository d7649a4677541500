import type { LatticeError } from '../../../core/errors/index.ts';
import { decodeMessage, MESH_ROOT } from '../../../core/protocol/index.ts';

/** The errors with which a gateway will reject a message's readings. Empty for valid readings and for other topics. */
export function rejectionsOf(topic: string, message: string, nowWallMs: number): LatticeError[] {
  if (!topic.startsWith(`${MESH_ROOT}/`)) return [];
  const input = { topic, payload: Buffer.from(message), receivedMs: nowWallMs, account: '' };
  try {
    return decodeMessage(input, { site: '', timeZone: 'UTC' }).flatMap(({ error }) => error ?? []);
  } catch (error) {
    return [error as LatticeError];
  }
}
