import { createHash } from 'node:crypto';

/*
 * The contents of an artifact as a SHA-256 tree, hashed as RFC 6962, section 2.1, has it: a leaf is a chunk behind the byte 0, a node its
 * two children behind the byte 1, so that neither can be taken for the other. Whoever trusts the root can check each chunk by itself.
 */

const LEAF = Buffer.from([0]);
const NODE = Buffer.from([1]);

/** The leaf of a chunk, in hexadecimal; it is also the chunk's name wherever it is kept. */
export function chunkHash(bytes: Uint8Array): string {
  return createHash('sha256').update(LEAF).update(bytes).digest('hex');
}

/** The root over the leaves, in order; at least one. A node without a sibling goes up as it is. */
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
