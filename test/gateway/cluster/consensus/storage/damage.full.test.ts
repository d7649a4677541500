import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { beforeAll, describe, expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { decodeRecord, encodeRecord } from '../../../../../gateway/cluster/consensus/storage/index.ts';
import { PowerCutFs } from '../../../../support/power-cut-fs.ts';
import { sweep } from '../../../../support/tier.ts';
import { entry, hardState, number } from '../codec/arbitraries.ts';
import { type Confirmed, lostOf, openOn, ScriptedMember } from './script.ts';

const KNOWN_CODES = ['RAFT_STORAGE_DAMAGED', 'DISK_FAILED'];
/** The spacing of the file positions that the tests damage. 17 is prime, so that the positions hit different fields in each record. */
const STRIDE = sweep(17, 1);

type Outcome = { code: string } | { lost: string[] };

/**
 * Asserts that the storage either lost nothing or failed with a known error code. Calls `expect` only on failure, since calling it for
 * every damaged byte would be slow.
 */
function expectIntactOrRefused(found: Outcome, about: string): void {
  const isRight = 'code' in found ? KNOWN_CODES.includes(found.code) : found.lost.length === 0;
  if (!isRight) expect.unreachable(`${about}: ${JSON.stringify(found)}`);
}

/*
 * A member with one disk cannot distinguish a torn write at the end of its log from later damage. Damage in the last records may
 * therefore lose those not known to be committed, and a damaged boot or shutdown marker loses that marker. Earlier damage is
 * always detected.
 */
describe('a disk that was damaged', () => {
  let disk: PowerCutFs;
  let confirmed: Confirmed;
  let paths: string[];

  beforeAll(async () => {
    disk = new PowerCutFs();
    const storage = await openOn(disk);
    const member = new ScriptedMember(storage, seededRandom('damage'));
    await member.begin();
    for (let round = 0; round < 14; round++) await member.round();
    confirmed = member.confirmed;
    await storage.close();
    paths = disk.pathsLike(/./);
  });

  async function outcome(damage: (disk: PowerCutFs) => void): Promise<Outcome> {
    const copy = disk.clone();
    damage(copy);
    try {
      const { recovered } = await openOn(copy);
      return { lost: lostOf(confirmed, recovered) };
    } catch (error) {
      return { code: codeOf(error) };
    }
  }

  test('has files to damage: a snapshot, a log, and its end marker', () => {
    expect(paths.map((path) => path.split('/').at(-1))).toEqual(
      expect.arrayContaining(['snapshot', 'end-mark', expect.stringMatching(/\.log$/)]),
    );
    expect(confirmed.terms.size).toBeGreaterThan(0);
  });

  test('by a bit flip in any byte reads intact, or refuses', async () => {
    for (const path of paths) {
      for (let bit = 0; bit < disk.contentOf(path).length * 8; bit += 5 * STRIDE) {
        const found = await outcome((copy) => copy.flipBit(path, bit));
        expectIntactOrRefused(found, `bit ${bit} of ${path}`);
      }
    }
  });

  test('by truncation anywhere reads intact, or refuses', async () => {
    for (const path of paths) {
      const content = disk.contentOf(path);
      for (let bytes = 0; bytes < content.length; bytes += STRIDE) {
        const found = await outcome((copy) => copy.setContent(path, content.subarray(0, bytes)));
        expectIntactOrRefused(found, `${path} cut to ${bytes}`);
      }
    }
  });

  test('by the loss of any one file reads intact, or refuses', async () => {
    for (const path of paths) {
      const found = await outcome((copy) => copy.remove(path));
      expectIntactOrRefused(found, path);
    }
  });

  test('so that the log is gone and the snapshot is there, refuses: the votes are gone', async () => {
    const found = await outcome((copy) => {
      for (const path of paths) if (path.includes('/log/')) copy.remove(path);
    });
    expect(found).toEqual({ code: 'RAFT_STORAGE_DAMAGED' });
  });

  test('after a crash loses only tail entries not known to be committed', async () => {
    for (const path of paths.filter((each) => each.endsWith('.log'))) {
      const content = disk.contentOf(path);
      for (let bytes = 0; bytes < content.length; bytes += STRIDE) {
        const copy = disk.clone();
        copy.boot += 1;
        copy.remove('/raft/log/end-mark');
        copy.setContent(path, content.subarray(0, bytes));
        const opened = await openOn(copy).catch(codeOf);
        if (typeof opened === 'string') {
          expect(KNOWN_CODES).toContain(opened);
          continue;
        }
        const { hardState: found, entries, snapshot } = opened.recovered;
        const last = entries.at(-1)?.index ?? snapshot?.metadata.index ?? 0;
        assert(last >= found.commit, `cut to ${bytes}: the log ends at ${last}, before commit ${found.commit}`);
      }
    }
  });
});

describe('a record', () => {
  const record = fc.record({
    hardState,
    resetTo: fc.option(number, { nil: undefined }),
    entries: fc.array(entry, { maxLength: 5 }),
  });

  test('round-trips', async () => {
    await fc.assert(
      fc.property(record, (written) => {
        expect(decodeRecord(encodeRecord(written))).toEqual(written);
      }),
    );
  });

  test('that is cut, longer or altered is another record or RAFT_STORAGE_DAMAGED, and nothing else', async () => {
    const at = fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true });
    await fc.assert(
      fc.property(record, at, fc.constantFrom('cut', 'flip', 'extend'), (written, where, how) => {
        const bytes = encodeRecord(written);
        const offset = Math.floor(where * bytes.length);
        let altered: Uint8Array = Buffer.from(bytes);
        if (how === 'cut') altered = bytes.subarray(0, offset);
        if (how === 'extend') altered = Buffer.concat([bytes, Buffer.from([0])]);
        if (how === 'flip') altered[offset]! ^= 0x5a;
        const result = outcomeOf(altered);
        if (how === 'flip') expect(['read', 'RAFT_STORAGE_DAMAGED']).toContain(result);
        else expect(result).toBe('RAFT_STORAGE_DAMAGED');
      }),
    );
  });

  test('of any bytes at all is a record or RAFT_STORAGE_DAMAGED', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        expect(['read', 'RAFT_STORAGE_DAMAGED']).toContain(outcomeOf(Uint8Array.of(1, ...bytes)));
      }),
    );
  });
});

function outcomeOf(bytes: Uint8Array): string {
  try {
    decodeRecord(bytes);
    return 'read';
  } catch (error) {
    return codeOf(error);
  }
}
