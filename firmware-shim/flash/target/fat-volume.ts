import { readSync, writeSync } from 'node:fs';
import * as FatFs from 'js-fatfs';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Partition, SECTOR_BYTES } from './partition-table.ts';

const CHUNK_BYTES = 1024 * 1024;
/** Offset of BPB_SecPerClus in the FAT boot sector. */
const SECTORS_PER_CLUSTER_OFFSET = 13;

/** A FAT file system inside an open disk or image, using ChaN's FatFs. Paths use slashes and are relative to its root. */
export class FatVolume {
  readonly #ff: FatFs.FatFs;
  readonly #fatfs: number;
  readonly #file: number;
  readonly #buffer: number;
  readonly #count: number;

  readonly #clusterBytes: number;

  private constructor(ff: FatFs.FatFs, clusterBytes: number) {
    this.#ff = ff;
    this.#clusterBytes = clusterBytes;
    this.#fatfs = ff.malloc(FatFs.sizeof_FATFS);
    this.#file = ff.malloc(FatFs.sizeof_FIL);
    this.#buffer = ff.malloc(CHUNK_BYTES);
    this.#count = ff.malloc(8);
  }

  /** Rejects with IMAGE_UNUSABLE when there is no FAT file system. */
  static async open(fd: number, partition: Partition): Promise<FatVolume> {
    const first = Buffer.alloc(SECTOR_BYTES);
    readSync(fd, first, 0, SECTOR_BYTES, partition.offsetBytes);
    const clusterBytes = (first[SECTORS_PER_CLUSTER_OFFSET] as number) * SECTOR_BYTES;
    const volume = new FatVolume(await FatFs.create({ diskio: diskOf(fd, partition) }), clusterBytes);
    volume.#check(volume.#ff.f_mount(volume.#fatfs, '', 1), 'the boot partition');
    return volume;
  }

  /** Undefined if the file does not exist. */
  read(path: string): Buffer | undefined {
    const ff = this.#ff;
    const opened = ff.f_open(this.#file, path, FatFs.FA_READ);
    if (opened === FatFs.FR_NO_FILE || opened === FatFs.FR_NO_PATH) return undefined;
    this.#check(opened, path);
    const chunks: Buffer[] = [];
    for (;;) {
      this.#check(ff.f_read(this.#file, this.#buffer, CHUNK_BYTES, this.#count), path);
      const read = ff.getValue(this.#count, 'i32');
      if (read === 0) break;
      chunks.push(Buffer.from(ff.HEAPU8.subarray(this.#buffer, this.#buffer + read)));
    }
    this.#check(ff.f_close(this.#file), path);
    return Buffer.concat(chunks);
  }

  /** Creates or replaces a file, creating its folder if needed. */
  write(path: string, content: Uint8Array): void {
    const ff = this.#ff;
    const folder = path.slice(0, Math.max(0, path.lastIndexOf('/')));
    if (folder !== '') {
      const made = ff.f_mkdir(folder);
      if (made !== FatFs.FR_EXIST) this.#check(made, folder);
    }
    this.#check(ff.f_open(this.#file, path, FatFs.FA_WRITE | FatFs.FA_CREATE_ALWAYS), path);
    for (let at = 0; at < content.byteLength; at += CHUNK_BYTES) {
      const chunk = content.subarray(at, at + CHUNK_BYTES);
      ff.HEAPU8.set(chunk, this.#buffer);
      this.#check(ff.f_write(this.#file, this.#buffer, chunk.byteLength, this.#count), path);
      // FatFs reports a full disk as a short write.
      if (ff.getValue(this.#count, 'i32') < chunk.byteLength) {
        throw new LatticeError('DISK_FULL', `The boot partition has no space for ${path}.`);
      }
    }
    this.#check(ff.f_close(this.#file), path);
  }

  files(folder = ''): string[] {
    const ff = this.#ff;
    const directory = ff.malloc(FatFs.sizeof_DIR);
    const entry = ff.malloc(FatFs.sizeof_FILINFO);
    const found: string[] = [];
    this.#check(ff.f_opendir(directory, folder), folder);
    for (;;) {
      this.#check(ff.f_readdir(directory, entry), folder);
      const name = ff.FILINFO_fname(entry);
      if (name === '') break;
      const path = folder === '' ? name : `${folder}/${name}`;
      if ((ff.FILINFO_fattrib(entry) & FatFs.AM_DIR) === 0) found.push(path);
      else found.push(...this.files(path));
    }
    this.#check(ff.f_closedir(directory), folder);
    ff.free(entry);
    ff.free(directory);
    return found;
  }

  /** Ignores a missing file. */
  remove(path: string): void {
    const removed = this.#ff.f_unlink(path);
    if (removed !== FatFs.FR_NO_FILE && removed !== FatFs.FR_NO_PATH) this.#check(removed, path);
  }

  freeBytes(): number {
    const ff = this.#ff;
    this.#check(ff.f_getfree('', this.#count, this.#count + 4), 'the boot partition');
    return ff.getValue(this.#count, 'i32') * this.#clusterBytes;
  }

  close(): void {
    this.#check(this.#ff.f_unmount(''), 'the boot partition');
  }

  #check(result: number, what: string): void {
    if (result === FatFs.FR_OK) return;
    if (result === FatFs.FR_DISK_ERR) throw new LatticeError('DISK_FAILED', `${what}: disk I/O error.`);
    throw new LatticeError('IMAGE_UNUSABLE', `${what}: FAT file system error (FatFs code ${result}).`);
  }
}

type Move = (fd: number, bytes: Uint8Array, offset: number, length: number, position: number) => number;

function diskOf(fd: number, { offsetBytes, sizeBytes }: Partition): FatFs.DiskIO {
  const move = (by: Move, ff: FatFs.FatFs, at: number, sector: number, count: number): number => {
    const length = count * SECTOR_BYTES;
    try {
      return by(fd, ff.HEAPU8, at, length, offsetBytes + sector * SECTOR_BYTES) === length
        ? FatFs.RES_OK
        : FatFs.RES_ERROR;
    } catch {
      return FatFs.RES_ERROR;
    }
  };
  return {
    initialize: () => 0,
    status: () => 0,
    read: (ff, _drive, at, sector, count) => move(readSync, ff, at, sector, count),
    write: (ff, _drive, at, sector, count) => move(writeSync, ff, at, sector, count),
    ioctl: (ff, _drive, command, at) => {
      if (command === FatFs.GET_SECTOR_COUNT) ff.setValue(at, sizeBytes / SECTOR_BYTES, 'i32');
      else if (command === FatFs.GET_SECTOR_SIZE) ff.setValue(at, SECTOR_BYTES, 'i16');
      else if (command === FatFs.GET_BLOCK_SIZE) ff.setValue(at, 1, 'i32');
      else if (command !== FatFs.CTRL_SYNC) return FatFs.RES_PARERR;
      return FatFs.RES_OK;
    },
  };
}
