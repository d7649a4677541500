/*
 * A write that makes a file longer is durable only once the file system has noted the new length in its journal, which takes several times as long as
 * the write. So a file grows by more than the group needs, with zeros, and the groups that follow leave the length as it is. No frame begins with
 * zeros: its marker is another number.
 */
const PAGE_BYTES = 4096;
const GROWTH_BYTES_MAX = 64 * 1024;
/** So much of a segment may be zeros at its end. */
const SHARE_MAX = 1 / 256;

/** By how much the files of a log grow. Who gathers records to spare a card writes no more than the page that the disk writes in any case. */
export function growthBytesOf(segmentBytes: number, isSparing: boolean): number {
  const pages = isSparing ? 1 : Math.floor((segmentBytes * SHARE_MAX) / PAGE_BYTES);
  return Math.min(Math.max(PAGE_BYTES, pages * PAGE_BYTES), GROWTH_BYTES_MAX);
}

/** Zeros to write behind an offset, where a file grows by so many bytes. */
export function paddingBehind(offset: number, growthBytes = PAGE_BYTES): number {
  return (growthBytes - (offset % growthBytes)) % growthBytes;
}

/** Whether what a file has behind its last record is padding, and no record that was damaged. */
export function isPadding(bytes: Uint8Array): boolean {
  return bytes.length < GROWTH_BYTES_MAX && bytes.every((byte) => byte === 0);
}
