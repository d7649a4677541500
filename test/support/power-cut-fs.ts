import { dirname } from 'node:path';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { EncryptionKey } from '../../core/base/files/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import type { LogFile, LogFs } from '../../core/base/wal/index.ts';

/*
 * An in-memory disk that journals its operations, so that a test can cut the power after any step. Synced data survives. Of the
 * unsynced writes, none, all or some survive, and one may be torn. Directory entries are durable only once the directory is
 * synced.
 */
type Step =
  | { kind: 'create'; path: string; file: number }
  | { kind: 'write'; file: number; offset: number; bytes: Buffer }
  | { kind: 'truncate'; file: number; bytes: number }
  | { kind: 'datasync'; file: number }
  | { kind: 'failedSync'; file: number }
  | { kind: 'rename'; from: string; to: string }
  | { kind: 'unlink'; path: string }
  | { kind: 'syncDirectory'; directory: string };

type Change = Extract<Step, { kind: 'write' | 'truncate' }>;
type NameChange = Extract<Step, { kind: 'create' | 'rename' | 'unlink' }>;

/** Shared, because each opening of a log looks for absent files, and stack traces are slow to capture. */
const NOT_FOUND = errno('ENOENT');

export class PowerCutFs implements LogFs {
  readonly journal: Step[] = [];
  /** Disk capacity. A write beyond it is cut short and rejects with ENOSPC. */
  bytesMax = Number.POSITIVE_INFINITY;
  /** Number of upcoming calls of each kind that reject with EIO. */
  readonly failing = { writes: 0, syncs: 0, truncates: 0, reads: 0 };
  syncs = 0;
  /** Syncs wait for this. */
  gate: Promise<void> = Promise.resolve();
  /** The machine's boot number, which a power cut changes. */
  boot = 1;
  #names = new Map<string, number>();
  #files: Buffer[] = [];
  /** The synced contents at the start of the journal. */
  #before = { names: new Map<string, number>(), files: new Map<number, Buffer>() };
  readonly #locked = new Set<string>();
  /** Encryption key for logs on this disk. */
  key: EncryptionKey | undefined;

  constructor(key?: EncryptionKey) {
    this.key = key;
  }

  keyFor(): EncryptionKey | undefined {
    return this.key;
  }

  async makeDirectory(): Promise<void> {}

  async readDirectory(directory: string): Promise<string[]> {
    return [...this.#names.keys()]
      .filter((path) => dirname(path) === directory)
      .map((path) => path.slice(directory.length + 1));
  }

  async open(path: string, mode: 'create' | 'existing'): Promise<LogFile> {
    let file = this.#names.get(path);
    if (file === undefined) {
      if (mode === 'existing') throw NOT_FOUND;
      file = this.#files.push(Buffer.alloc(0)) - 1;
      this.#record({ kind: 'create', path, file });
      this.#names.set(path, file);
    }
    return this.#handle(file);
  }

  async rename(from: string, to: string): Promise<void> {
    this.#record({ kind: 'rename', from, to });
    applyName(this.#names, { kind: 'rename', from, to });
  }

  async unlink(path: string): Promise<void> {
    if (!this.#names.has(path)) throw NOT_FOUND;
    this.#record({ kind: 'unlink', path });
    this.#names.delete(path);
  }

  async syncDirectory(directory: string): Promise<void> {
    this.#record({ kind: 'syncDirectory', directory });
  }

  async machineBoot(): Promise<string> {
    return String(this.boot);
  }

  async lock(directory: string): Promise<() => Promise<void>> {
    if (this.#locked.has(directory)) throw new LatticeError('DATA_LOCKED', `${directory} is locked.`);
    this.#locked.add(directory);
    return async () => {
      this.#locked.delete(directory);
    };
  }

  /** The sorted paths that match the pattern. */
  pathsLike(pattern: RegExp): string[] {
    return [...this.#names.keys()].filter((path) => pattern.test(path)).sort();
  }

  get usedBytes(): number {
    let bytes = 0;
    for (const file of this.#names.values()) bytes += this.#files[file]!.length;
    return bytes;
  }

  contentOf(path: string): Buffer {
    return this.#files[this.#names.get(path)!]!;
  }

  setContent(path: string, content: Buffer): void {
    const file = this.#names.get(path) ?? this.#files.length;
    this.#names.set(path, file);
    this.#files[file] = Buffer.from(content);
  }

  flipBit(path: string, bit: number): void {
    const content = this.contentOf(path);
    content[bit >>> 3]! ^= 1 << (bit & 7);
  }

  remove(path: string): void {
    this.#names.delete(path);
  }

  /** A copy with everything synced and no locks. */
  clone(): PowerCutFs {
    const copy = new PowerCutFs(this.key);
    copy.boot = this.boot;
    for (const [path, file] of this.#names) copy.setContent(path, this.#files[file]!);
    copy.#beginJournal();
    return copy;
  }

  /** The disk after a power cut at step `steps`. `unsynced` decides which unsynced changes survive. */
  cutAfter(steps: number, unsynced: 'lost' | 'kept' | 'some', random: Random): PowerCutFs {
    const surviving: Change[] = [];
    const changes = new Map<number, Change[]>();
    const names = new Map(this.#before.names);
    let nameChanges: NameChange[] = [];
    for (const step of this.journal.slice(0, steps)) {
      if (step.kind === 'write' || step.kind === 'truncate') {
        changes.set(step.file, [...(changes.get(step.file) ?? []), step]);
      } else if (step.kind === 'datasync') {
        surviving.push(...(changes.get(step.file) ?? []));
        changes.delete(step.file);
      } else if (step.kind === 'failedSync') {
        // A failed sync drops the pending writes, as on Linux: their pages count as clean, so no later sync writes them.
        changes.delete(step.file);
      } else if (step.kind === 'syncDirectory') {
        const { directory } = step;
        const isIn = (change: NameChange): boolean =>
          dirname(change.kind === 'rename' ? change.to : change.path) === directory;
        for (const change of nameChanges.filter(isIn)) applyName(names, change);
        nameChanges = nameChanges.filter((change) => !isIn(change));
      } else {
        nameChanges.push(step);
      }
    }
    const keptNames =
      unsynced === 'lost' ? 0 : unsynced === 'kept' ? nameChanges.length : random.below(nameChanges.length + 1);
    for (const change of nameChanges.slice(0, keptNames)) applyName(names, change);
    for (const change of [...changes.values()].flat()) {
      if (unsynced === 'lost' || (unsynced === 'some' && random.next() < 0.3)) continue;
      const isTorn = unsynced === 'some' && change.kind === 'write' && random.next() < 0.6;
      surviving.push(
        isTorn ? { ...change, bytes: change.bytes.subarray(0, random.below(change.bytes.length)) } : change,
      );
    }
    const after = new PowerCutFs(this.key);
    after.boot = this.boot + 1;
    const byFile = Map.groupBy(surviving, ({ file }) => file);
    for (const [path, file] of names)
      after.setContent(path, changed(this.#before.files.get(file) ?? Buffer.alloc(0), byFile.get(file) ?? []));
    after.#beginJournal();
    return after;
  }

  #beginJournal(): void {
    this.#before = { names: new Map(this.#names), files: new Map(this.#files.entries()) };
  }

  #handle(file: number): LogFile {
    return {
      size: async () => this.#files[file]!.length,
      // Buffer.concat copies, so the writer may reuse its buffers.
      writev: async (buffers, offset) => this.#write(file, offset, Buffer.concat(buffers)),
      pread: async (buffer, offset) => {
        if (this.#fails('reads')) throw errno('EIO');
        return this.#files[file]!.copy(buffer, 0, offset);
      },
      truncate: async (bytes) => {
        if (this.#fails('truncates')) throw errno('EIO');
        this.#change({ kind: 'truncate', file, bytes });
      },
      datasync: async () => {
        await this.gate;
        this.syncs++;
        const isFailing = this.#fails('syncs');
        this.#record({ kind: isFailing ? 'failedSync' : 'datasync', file });
        if (isFailing) throw errno('EIO');
      },
      close: async () => {},
    };
  }

  #write(file: number, offset: number, bytes: Buffer): void {
    const half = bytes.subarray(0, bytes.length >> 1);
    if (this.#fails('writes')) {
      this.#change({ kind: 'write', file, offset, bytes: half });
      throw errno('EIO');
    }
    const used = this.usedBytes;
    const growth = Math.max(0, offset + bytes.length - this.#files[file]!.length);
    if (used + growth > this.bytesMax) {
      const fitting = Math.max(0, bytes.length - (used + growth - this.bytesMax));
      this.#change({ kind: 'write', file, offset, bytes: bytes.subarray(0, fitting) });
      throw errno('ENOSPC');
    }
    this.#change({ kind: 'write', file, offset, bytes });
  }

  #change(change: Change): void {
    this.#record(change);
    this.#files[change.file] = changed(this.#files[change.file]!, [change]);
  }

  #record(step: Step): void {
    this.journal.push(step);
  }

  #fails(what: keyof PowerCutFs['failing']): boolean {
    if (this.failing[what] === 0) return false;
    this.failing[what]--;
    return true;
  }
}

/** A copy of the content with the changes applied in order. */
function changed(before: Buffer, changes: readonly Change[]): Buffer {
  let { length } = before;
  const room = changes.reduce((most, change) => Math.max(most, lengthAfter(most, change)), length);
  const after = Buffer.concat([before], room);
  for (const change of changes) {
    if (change.kind === 'write') after.set(change.bytes, change.offset);
    else after.fill(0, change.bytes);
    length = lengthAfter(length, change);
  }
  return length === room ? after : after.subarray(0, length);
}

function lengthAfter(length: number, change: Change): number {
  return change.kind === 'truncate' ? change.bytes : Math.max(length, change.offset + change.bytes.length);
}

function applyName(names: Map<string, number>, change: NameChange): void {
  if (change.kind === 'create') names.set(change.path, change.file);
  if (change.kind === 'unlink') names.delete(change.path);
  if (change.kind !== 'rename') return;
  const file = names.get(change.from);
  names.delete(change.from);
  if (file !== undefined) names.set(change.to, file);
}

function errno(code: string): Error {
  return Object.assign(new Error(code), { code });
}

export const SEGMENT_PATH = /\d{20}\.log$/;
