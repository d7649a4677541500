/**
 * Shadow topics below mesh/v1/{site}/{device}/, as in AWS IoT's $aws/things/{thing}/. `shadow/set` is an addition: ACLs apply to
 * topics, not payloads, so desired and reported state need separate topics.
 */
export const SHADOW_KINDS = [
  /** Requests the document; the response arrives on `accepted` or `rejected`. */
  'shadow/get',
  'shadow/get/accepted',
  'shadow/get/rejected',
  /** From the device: `{ state: { reported } }`. */
  'shadow/update',
  'shadow/update/accepted',
  'shadow/update/rejected',
  /** To the device: the desired values that differ from the reported ones. */
  'shadow/update/delta',
  /** The document after each change. */
  'shadow/update/documents',
  /** From an operator: `{ state: { desired } }`. */
  'shadow/set',
  'shadow/set/accepted',
  'shadow/set/rejected',
] as const;

export type ShadowKind = (typeof SHADOW_KINDS)[number];

export function isShadowKind(kind: string): kind is ShadowKind {
  return kind.startsWith('shadow/');
}
