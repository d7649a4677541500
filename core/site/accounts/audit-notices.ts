import { randomUUID } from 'node:crypto';
import { z } from 'zod';

/*
 * Brokers and stores have no audit log. When a user changes something through one of them, it leaves a notice: a retained message, which
 * is durable and replicated without a quorum. The leading gateway turns the notice into an audit entry, and then clears it.
 */
export const auditNoticeSchema = z.object({
  act: z.enum(['device.lock-out', 'device.let-in', 'broker.drain', 'broker.undrain', 'store.delete']),
  details: z.object({ by: z.string(), performedMs: z.int() }).catchall(z.union([z.string(), z.number()])),
});
export type AuditNotice = z.infer<typeof auditNoticeSchema>;

export const auditNoticeTopic = (site: string, id: string): string => `lattice/v1/${site}/audit/${id}`;

export function auditNoticeMessage(site: string, notice: AuditNotice): { topic: string; payload: Buffer } {
  return { topic: auditNoticeTopic(site, randomUUID()), payload: Buffer.from(JSON.stringify(notice)) };
}
