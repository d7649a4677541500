import { z } from 'zod';

/**
 * What a problem is about, such as `{ device: 'meter' }`; empty for the whole site. Some keys have a fixed meaning: `device` is a device's
 * name, `part` is the id of a broker or gateway and stands for its node, and `aspect` distinguishes problems that share a code.
 */
export type Subject = Record<string, string>;

/** A problem that a broker or gateway reports. */
export const findingSchema = z.object({
  code: z.string(),
  /** The problem in words for an operator. Show it, but never parse or compare it. */
  reason: z.string(),
  /** The code and the subject identify the problem, whichever node reports it. */
  subject: z.record(z.string(), z.string()),
  /** The other facts that its wording needs. They may change while the problem lasts. A later `worsenedMs` notifies the contact again. */
  values: z.record(z.string(), z.union([z.string(), z.number()])).optional(),
});
export type Finding = z.infer<typeof findingSchema>;

/** Marks findings as concerning only the node of one broker or gateway, so that the same finding on another node is another problem. */
export function ofPart(part: string, findings: readonly Finding[]): Finding[] {
  return findings.map((finding) => ({ ...finding, subject: { ...finding.subject, part } }));
}
