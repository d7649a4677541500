/**
 * Topics of device shadows, behind mesh/v1/{site}/{device}/. They are those of AWS IoT below its $aws/things/{thing}/, and `shadow/set`: a
 * broker knows who may publish to a topic, and not what is in a message, so what the device reports and what is desired of it
 * come on topics of their own.
 */
export const SHADOW_KINDS = [
  /** Asks for the document; the answer comes on `accepted` or `rejected`. */
  'shadow/get',
  'shadow/get/accepted',
  'shadow/get/rejected',
  /** What the device reports: `{ state: { reported } }`. */
  'shadow/update',
  'shadow/update/accepted',
  'shadow/update/rejected',
  /** What is desired and not reported, to the device. */
  'shadow/update/delta',
  /** The document after each change. */
  'shadow/update/documents',
  /** What an operator desires of the device: `{ state: { desired } }`. */
  'shadow/set',
  'shadow/set/accepted',
  'shadow/set/rejected',
] as const;

export type ShadowKind = (typeof SHADOW_KINDS)[number];

export function isShadowKind(kind: string): kind is ShadowKind {
  return kind.startsWith('shadow/');
}
