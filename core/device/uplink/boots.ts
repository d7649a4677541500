import { readFile } from 'node:fs/promises';
import { errnoOf, LatticeError, messageOf } from '../../base/errors/index.ts';
import { writeFileAtomic } from '../../base/files/index.ts';
import { type Random, randomDigits } from '../../base/random/index.ts';
import type { DurableLog } from '../../base/wal/index.ts';

interface Boot {
  id: string;
  /** The log position that has sequence number 1 under this id. */
  fromPosition: number;
}

const LINE = /^([A-Za-z0-9_-]{1,32})(?: (\d{1,15}))?$/;

/**
 * Maps log positions to boot id and sequence number. The mapping is deterministic, so a republished reading has the same bytes,
 * and unique, or gateways would drop a reading as a duplicate. If the log's tail may be lost (DurableLog.isTailCut), positions
 * may be reused, so numbering restarts at 1 under a new id.
 */
export class Boots {
  /** Sorted by position; the first also covers all earlier positions. */
  readonly #boots: readonly Boot[];
  /** Writes the boot ids to disk; undefined once they are durable. */
  #write: (() => Promise<void>) | undefined;

  constructor(boots: readonly Boot[], write?: () => Promise<void>) {
    this.#boots = boots;
    this.#write = write;
  }

  /** Whether the boot ids are on disk. Readings must not be appended to the log until they are. */
  get isDurable(): boolean {
    return this.#write === undefined;
  }

  /** Writes the boot ids to disk if they are not there yet. Rejects with DISK_FAILED. */
  async save(): Promise<void> {
    await this.#write?.();
    this.#write = undefined;
  }

  of(position: number): { boot: string; seq: number } {
    const { id, fromPosition } = this.#at(position);
    return { boot: id, seq: position - fromPosition + 1 };
  }

  /** The sequence ranges, one per boot id, of the positions [fromPosition, belowPosition). */
  rangesOf(fromPosition: number, belowPosition: number): { boot: string; fromSeq: number; toSeq: number }[] {
    const ranges = [];
    for (let position = fromPosition; position < belowPosition;) {
      const { boot, seq } = this.of(position);
      const next = this.#boots.find((other) => other.fromPosition > position)?.fromPosition ?? belowPosition;
      const end = Math.min(next, belowPosition);
      ranges.push({ boot, fromSeq: seq, toSeq: seq + end - position - 1 });
      position = end;
    }
    return ranges;
  }

  #at(position: number): Boot {
    return (this.#boots.findLast((boot) => boot.fromPosition <= position) ?? this.#boots[0]) as Boot;
  }
}

/**
 * Loads the boot ids (one per line, with its first position), dropping those that end before `neededFrom`. Adds an id if the log
 * is new, its ids are lost, or its tail may be cut. On a full disk it still opens, and `save` must succeed before any append.
 * Rejects with DISK_FAILED.
 */
export async function openBoots(
  path: string,
  log: Pick<DurableLog, 'nextPosition' | 'isTailCut'>,
  neededFrom: number,
  random: Random,
): Promise<Boots> {
  const { nextPosition, isTailCut } = log;
  const known = nextPosition === 0 ? [] : await readBoots(path);
  // If the log's tail was lost, drops ids that start at or after its end, since they may already have numbered lost records.
  const kept = known.filter((boot) => boot.fromPosition < nextPosition || !isTailCut);
  const isNew = isTailCut || kept.length === 0;
  const all = isNew ? [...kept, { id: newBootId(random), fromPosition: kept.length === 0 ? 0 : nextPosition }] : kept;
  const needed = all.filter((_, index) => (all[index + 1]?.fromPosition ?? Number.POSITIVE_INFINITY) > neededFrom);
  const write = async (): Promise<void> => {
    try {
      await writeFileAtomic(path, needed.map(({ id, fromPosition }) => `${id} ${fromPosition}\n`).join(''));
    } catch (error) {
      throw new LatticeError('DISK_FAILED', `${path}: ${messageOf(error)}.`, { cause: error });
    }
  };
  const boots = new Boots(needed, isNew ? write : undefined);
  if (isNew) await boots.save().catch(() => {});
  else if (needed.length < known.length) await write().catch(() => {});
  return boots;
}

async function readBoots(path: string): Promise<Boot[]> {
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return [];
    throw new LatticeError('DISK_FAILED', `${path}: ${messageOf(error)}.`, { cause: error });
  }
  const boots = text
    .trim()
    .split('\n')
    .map((line) => LINE.exec(line.trim()))
    .map((match) => (match === null ? undefined : { id: match[1] as string, fromPosition: Number(match[2] ?? 0) }));
  const isWhole = boots.every((boot, index) => {
    const before = boots[index - 1];
    return boot !== undefined && (before === undefined || before.fromPosition < boot.fromPosition);
  });
  return isWhole ? (boots as Boot[]) : [];
}

export function newBootId(random: Random): string {
  return randomDigits(random, 2, 36);
}
