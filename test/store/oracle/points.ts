import type { Random } from '../../../core/base/random/index.ts';

/** The generated points lie within one of influxd's weekly shard groups. */
export const START_S = 1_763_800_200;
export const END_S = START_S + 1_800;

const HOSTS = ['a', 'b', 'c', 'd'];
const STEP_S = 20;
const NS_PER_S = 1_000_000_000n;

/**
 * Two measurements that share names. `cpu` has every field type, missing tags and fields, and timestamps shared across series.
 * `mem` has an integer `usage` and a sparse `host`.
 */
export function generatePoints(random: Random): string {
  const lines: string[] = [];
  for (const [at, host] of HOSTS.entries()) {
    for (const region of at === 3 ? [''] : ['north', 'south']) {
      const tags = `host=${host}${region === '' ? '' : `,region=${region}`}`;
      for (let second = 0; second < END_S - START_S; second += STEP_S) {
        if (random.below(10) < 2) continue;
        const fields = [`usage=${(random.next() * 100).toFixed(6)}`];
        if (random.below(3) > 0) fields.push(`n=${random.below(41) - 20}i`);
        if (random.below(3) === 0) fields.push(`state="${['on', 'off', 'idle'][random.below(3)]}"`);
        if (random.below(3) === 0) fields.push(`up=${random.below(2) === 0}`);
        if (random.below(4) === 0) fields.shift();
        if (fields.length === 0) continue;
        // Some series are offset by a fraction of a second; the others share timestamps.
        const timeNs = BigInt(START_S + second) * NS_PER_S + (at === 1 ? 250_000_000n : 0n);
        lines.push(`cpu,${tags} ${fields.join(',')} ${timeNs}`);
      }
    }
  }
  for (let second = 0; second < END_S - START_S; second += 3 * STEP_S) {
    const timeNs = BigInt(START_S + second) * NS_PER_S;
    const tags = random.below(2) === 0 ? ',host=a' : '';
    lines.push(`mem${tags} usage=${random.below(1_000)}i,free=${(random.next() * 10).toFixed(6)} ${timeNs}`);
  }
  return lines.join('\n');
}
