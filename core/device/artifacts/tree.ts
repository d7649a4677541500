import { createHash } from 'node:crypto';

/*
 * A SHA-256 Merkle tree over an artifact's chunks (RFC 6962, section 2.1). Leaves are prefixed with 0 and inner nodes with 1, so
 * they cannot be confused. A trusted root lets each chunk be verified separately.
 */

const LEAF = Buffer.from([0]);
const NODE = Buffer.from([1]);

/** A chunk's leaf hash in hex, also used as its storage name. */
export function chunkHash(bytes: Uint8Array): string {
  return createHash('sha256').update(LEAF).update(bytes).digest('hex');
}

/** Needs at least one leaf. A node without a sibling is promoted unchanged. */
export function treeRoot(leaves: readonly string[]): string {
  let level: Buffer[] = leaves.map((leaf) => Buffer.from(leaf, 'hex'));
  while (level.length > 1) {
    const above: Buffer[] = [];
    for (let at = 0; at < level.length; at += 2) {
      const [left, right] = [level[at] as Buffer, level[at + 1]];
      above.push(right === undefined ? left : createHash('sha256').update(NODE).update(left).update(right).digest());
    }
    level = above;
  }
  return (level[0] as Buffer).toString('hex');
}
