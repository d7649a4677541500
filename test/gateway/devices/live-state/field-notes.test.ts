import * as fc from 'fast-check';
import pino from 'pino';
import { describe, expect, it } from 'vitest';
import { systemRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { FleetState, stateConfigSchema } from '../../../../gateway/devices/live-state/index.ts';
import { loneConsensus } from '../../../support/lone-consensus.ts';
import { folder } from '../../cluster/crdt/gateways.ts';

const START_MS = Date.now() - 60_000;

function open(name: string, dataDir: string): Promise<FleetState> {
  return FleetState.open({
    config: stateConfigSchema.parse({}),
    site: 'home',
    name,
    dataDir,
    agreement: loneConsensus(name),
    otherSites: [],
    siteLink: undefined,
    clock: systemClock,
    stamps: { clock: systemClock, uncertaintyMs: () => 0 },
    random: systemRandom(),
    log: pino({ level: 'silent' }),
  });
}

/** Takes one message for each receive time, with dropped fields and a value outside its valid range. */
function read(state: FleetState, times: number[], fields = ['a', 'b']): void {
  const issues = fields.map((field) => ({ field, reason: 'is not a number' }));
  for (const atMs of times) {
    state.admit('home', 'probe', { level: 1 }, atMs, 'probe');
    state.noteFields('home', 'probe', { issues }, atMs);
    state.noteOutOfRange('home/probe', 'level', -127, atMs);
    // Writes the pending counts, so that the next message finds them in the CRDT state.
    state.saveValuesOf(new Set());
  }
}

const countsOf = (state: FleetState) => state.devices.get('home', 'probe')?.issues?.map(({ count }) => count);

describe.each(['a restart', 'a failover'])('after %s', (event) => {
  /** The counts after one gateway has read the messages `before`, and its successor the messages `after`. */
  async function counted(before: number[], after: number[], fieldsAfter?: string[]) {
    const dataDir = await folder();
    const first = await open('g1', dataDir);
    read(first, before);
    await first.stop();
    const second = await (event === 'a restart' ? open('g1', dataDir) : open('g2', await folder()));
    second.shared.state.join(first.shared.state.since(second.shared.state.vector()));
    read(second, after, fieldsAfter);
    await second.stop();
    return countsOf(second);
  }

  it('counts a message that is read again once', async () => {
    // How many messages arrive in each millisecond, and two positions among those milliseconds.
    const bursts = fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 1, maxLength: 6 });
    const property = fc.asyncProperty(bursts, fc.nat(6), fc.nat(6), async (sizes, one, other) => {
      const times = sizes.map((size, at) => Array(size).fill(START_MS + at));
      const [before, after] = [times.slice(0, Math.max(one, other)), times.slice(Math.min(one, other))];
      expect(await counted(before.flat(), after.flat())).toEqual(Array(3).fill(times.flat().length));
    });
    await fc.assert(property, { seed: 1, numRuns: 15 });
  });

  it("lists a new field from another broker's older messages", async () => {
    expect(await counted([START_MS + 1], [START_MS], ['c'])).toEqual([1, 1, 1, 1]);
  });

  it('allows for receive times that run slightly ahead of the clock', async () => {
    const times = [Date.now() + 2_000];
    expect(await counted(times, times)).toEqual([1, 1, 1]);
  });

  it('goes on counting if the clock was set back', async () => {
    expect(await counted([START_MS + 86_400_000], [START_MS, START_MS + 1])).toEqual([3, 3, 3]);
  });
});
