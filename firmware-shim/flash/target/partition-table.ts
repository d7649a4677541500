import { LatticeError } from '../../../core/base/errors/index.ts';

export const SECTOR_BYTES = 512;
/** MBR layout: four 16-byte partition entries, then the signature. */
const TABLE_OFFSET = 446;
const ENTRY_BYTES = 16;
const SIGNATURE_OFFSET = 510;
const SIGNATURE = 0xaa55;
/** FAT16, FAT32 (CHS), FAT32 (LBA) and FAT16 (LBA). */
const FAT_TYPES = [0x06, 0x0b, 0x0c, 0x0e];

export interface Partition {
  offsetBytes: number;
  sizeBytes: number;
}

/** The MBR's first FAT partition, from which a Pi boots. Throws IMAGE_UNUSABLE. */
export function bootPartition(sector: Uint8Array): Partition {
  const view = new DataView(sector.buffer, sector.byteOffset, sector.byteLength);
  if (sector.byteLength < SECTOR_BYTES || view.getUint16(SIGNATURE_OFFSET, true) !== SIGNATURE) {
    throw new LatticeError('IMAGE_UNUSABLE', 'No partition table was found.');
  }
  for (let index = 0; index < 4; index++) {
    const entry = TABLE_OFFSET + index * ENTRY_BYTES;
    if (!FAT_TYPES.includes(view.getUint8(entry + 4))) continue;
    return {
      offsetBytes: view.getUint32(entry + 8, true) * SECTOR_BYTES,
      sizeBytes: view.getUint32(entry + 12, true) * SECTOR_BYTES,
    };
  }
  throw new LatticeError('IMAGE_UNUSABLE', 'No FAT boot partition was found.');
}
