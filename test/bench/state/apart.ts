/** Diverges and merges two replicas of one library, in its own process to measure memory. Prints one line of JSON. */
import { deflateRawSync } from 'node:zlib';
import { median } from '../figures.ts';
import { type Library, newReplica, type Replica } from './libraries.ts';
import { apart, DEVICES, FIELDS, initial, nameOf } from './workload.ts';

export interface ApartResult {
  bytesLeftToRight: number;
  bytesRightToLeft: number;
  mergeMs: number;
  /** Memory used by the two replicas. */
  residentMb: number;
}

const [library, updatesPerDevice, rounds] = process.argv.slice(2) as [Library, string, string];

const before = residentMb();
const left = newReplica(library);
left.apply(initial());
const right = left.fork();
const parted = left.version();
left.apply(apart('left', Number(updatesPerDevice)));
right.apply(apart('right', Number(updatesPerDevice)));
const both = residentMb() - before;
const toRight = left.missing(parted);
const toLeft = right.missing(parted);
const times: number[] = [];
for (let round = 0; round < Number(rounds); round++) {
  // Merge into a fresh fork, since a repeated merge would be a no-op.
  const fresh = right.fork();
  const startMs = performance.now();
  fresh.merge(toRight);
  times.push(performance.now() - startMs);
}
right.merge(toRight);
left.merge(toLeft);
expectSame(left, right);
const result: ApartResult = {
  bytesLeftToRight: deflateRawSync(toRight).length,
  bytesRightToLeft: deflateRawSync(toLeft).length,
  mergeMs: median(times),
  residentMb: both,
};
process.stdout.write(`${JSON.stringify(result)}\n`);
process.exit();

function residentMb(): number {
  globalThis.gc?.();
  return process.memoryUsage().rss / 2 ** 20;
}

function expectSame(one: Replica, other: Replica): void {
  for (let device = 0; device < DEVICES; device += 7) {
    const name = nameOf(device);
    for (const field of FIELDS) {
      const [a, b] = [one.read(name, field), other.read(name, field)];
      if (a === undefined || a !== b) throw new Error(`${name} ${field} is ${a} with one and ${b} with the other`);
    }
  }
}
