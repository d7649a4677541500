/** The protocol versions that a peer speaks, inclusive. A release that raises `max` keeps the previous release's `max` in its range. */
export interface VersionRange {
  min: number;
  max: number;
}

/** The highest version that both peers speak; undefined if there is none. */
export function negotiateVersion(own: VersionRange, peer: VersionRange): number | undefined {
  const version = Math.min(own.max, peer.max);
  return version >= Math.max(own.min, peer.min) ? version : undefined;
}

/** Describes a protocol version mismatch, as the end of the sentence "This broker supports protocol …". */
export function versionMismatch(own: VersionRange, peer: VersionRange): string {
  const text = ({ min, max }: VersionRange): string => (min === max ? `${min}` : `${min} to ${max}`);
  return `version ${text(own)}, not ${text(peer)}; upgrade the older node.`;
}

/**
 * The part of a handshake's proof that prevents a downgrade: the dialer's offer and the listener's choice.
 * An offer of one version is just its number, as for peers that do not negotiate.
 */
export function versionTranscript({ min, max }: VersionRange, chosen: number): number | number[] {
  return min === max ? chosen : [min, max, chosen];
}
