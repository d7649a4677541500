/*
 * Extending a file needs a file system journal commit, which is several times slower than the write. So files are extended with
 * zeros ahead of need, and later groups overwrite them. A frame's marker is never zero.
 */
const PAGE_BYTES = 4096;
const GROWTH_BYTES_MAX = 64 * 1024;
/** The largest fraction of a segment that may be padding. */
const SHARE_MAX = 1 / 256;

/** The step by which segment files grow. `isSparing` limits it to one page, to reduce SD card wear. */
export function growthBytesOf(segmentBytes: number, isSparing: boolean): number {
  const pages = isSparing ? 1 : Math.floor((segmentBytes * SHARE_MAX) / PAGE_BYTES);
  return Math.min(Math.max(PAGE_BYTES, pages * PAGE_BYTES), GROWTH_BYTES_MAX);
}

/** The zeros needed to reach the next multiple of growthBytes. */
export function paddingAfter(offset: number, growthBytes = PAGE_BYTES): number {
  return (growthBytes - (offset % growthBytes)) % growthBytes;
}

/** Whether the bytes after a file's last record are padding rather than damage. */
export function isPadding(bytes: Uint8Array): boolean {
  // All are zero if the first is and each equals the next.
  return bytes.length < GROWTH_BYTES_MAX && !bytes[0] && Buffer.compare(bytes.subarray(1), bytes.subarray(0, -1)) === 0;
}
