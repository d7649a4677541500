import type { Span } from '../../../../core/base/time/index.ts';
import { covers, msOf } from '../../../../core/history/index.ts';
import { byKey, fingerprintOf, keyOf, relatedNames, type Suspect } from '../../../../core/hub/history.ts';
import { MEASUREMENTS, type Point } from '../../../../core/protocol/index.ts';
import type { Archive } from '../../../archive/archive.ts';
import type { Edit } from '../../../edits/index.ts';
import { deviceAtHub, pointForHub } from '../device-name.ts';

/** A clock correction: the true time range of readings whose timestamps were first `shiftMs` too late. */
export type Retiming = [fromMs: number, toMs: number, shiftMs: number];

export interface Evidence {
  archive: Archive;
  site: string;
  /** The `site` tags of the readings that are sent. */
  tags: string[];
  edits: readonly Edit[];
  retimings: readonly Retiming[];
  isNumeric: boolean;
}

export const overlap = (one: Span, other: Span): Span => [Math.max(one[0], other[0]), Math.min(one[1], other[1])];

/** Reads the site's readings in a time range, and converts them to the form in which they are sent to the hub. */
export async function readingsIn(
  { archive, site, tags }: Evidence,
  span: Span,
  onDamage?: () => void,
): Promise<Point[]> {
  const points = await archive.read({ tags: { site: tags } }, span, onDamage);
  // The hub got each reading with `seq` added to its timestamp as nanoseconds. VictoriaMetrics keeps only milliseconds, so add it again.
  for (const point of archive.victoria ? points : [])
    point.timeNs += BigInt(Math.round(Number(point.fields['seq'] ?? 0)) % 1e6);
  return points.map((point) => pointForHub(site, point));
}

/**
 * Lists the stale readings that the hub may have in a time range if a batch arrived after an edit or a clock correction: readings at their
 * uncorrected time, under another name of their device, or with deleted values. Each suspect derives from a reading or deletion mark in the
 * site's store, so data loss at the site never makes the hub delete its copy.
 */
export async function suspectsIn(evidence: Evidence, span: Span): Promise<Suspect[]> {
  const { archive, site, edits, retimings, isNumeric } = evidence;
  const related = relatedNames(
    edits.map((edit) =>
      edit.kind === 'delete' ? [] : [edit.from, edit.to].map((name) => deviceAtHub(site, site, name)),
    ),
  );
  const suspects = new Map<string, Suspect>();
  let isDamaged = false;
  let present: Map<string, Point[]> | undefined;
  for (const [fromMs, toMs, shiftMs] of [[...span, 0] as Retiming, ...retimings]) {
    const source = overlap([fromMs, toMs], [span[0] - shiftMs, span[1] - shiftMs]);
    if (source[0] >= source[1]) continue;
    const readings = byKey(await readingsIn(evidence, source, () => (isDamaged = true)), isNumeric);
    // A reading that was stored again after its deletion, and then lost, would look deleted.
    if (isDamaged) return [];
    present ??= readings;
    const marks = await archive.read({ tags: { site: [site] }, measurement: MEASUREMENTS.deletion }, source);
    const deleted = marks
      // `lattice restore --readings` zeroes the mark of a reading that it brings back.
      .filter(({ fields }) => 'readings' in fields && (fields['readings'] || fields['digest'] !== 0n))
      .map((mark) => [pointForHub(site, { ...mark, fields: {} })]);
    for (const same of [...readings.values(), ...deleted]) {
      const point = same[0] as Point;
      const names = related.get(point.tags['device'] as string) ?? [point.tags['device'] as string];
      const isErased = edits.some((edit) =>
        names.some((name) => [0, shiftMs].some((ms) => covers(edit, name, msOf(point) + ms))),
      );
      if (!isErased && shiftMs === 0 && names.length === 1) continue;
      const hash = isErased ? 0 : fingerprintOf(same, isNumeric);
      // Also checks 1 ns either side: merging two devices shifts a reading by that much if both have a reading at the same time.
      for (const offsetNs of names.length > 1 && !isNumeric ? [-1n, 0n, 1n] : [0n]) {
        for (const device of names) {
          const key = keyOf(
            { tags: { device }, timeNs: point.timeNs + BigInt(shiftMs) * 1_000_000n + offsetNs },
            isNumeric,
          );
          const own = present.get(key);
          const suspect: Suspect = own ? [key, fingerprintOf(own, isNumeric), true] : [key, hash, false];
          suspects.set(suspect.join(), suspect);
        }
      }
    }
  }
  return [...suspects.values()];
}
